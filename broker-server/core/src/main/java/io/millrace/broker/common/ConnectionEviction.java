package io.millrace.broker.common;

import java.net.InetAddress;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Chooses the connection to close when a limit is exceeded. Rejecting the newest one would let the
 * idle sockets of one host keep all other clients out.
 */
public final class ConnectionEviction {

  private ConnectionEviction() {}

  /** Removes and returns the oldest connection of the address that has the most. */
  public static <T> T evict(List<T> oldestFirst, Function<T, InetAddress> address) {
    Map<InetAddress, Long> counts =
        oldestFirst.stream().collect(Collectors.groupingBy(address, Collectors.counting()));
    T evicted = Collections.max(oldestFirst, Comparator.comparing(address.andThen(counts::get)));
    oldestFirst.remove(evicted);
    return evicted;
  }
}
