package io.millrace.broker.peer;

import io.millrace.broker.config.HostPort;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The addresses of other brokers, from their handshakes, the metadata and the configuration. Any of
 * these sources can be stale, so connection attempts cycle through them in that order. Thread-safe.
 */
public final class BrokerAddresses implements PeerNetwork.AddressBook {

  private final Map<Integer, HostPort> announced = new ConcurrentHashMap<>();
  private final Map<Integer, HostPort> registered = new ConcurrentHashMap<>();
  private final Map<Integer, HostPort> configured;

  public BrokerAddresses(Map<Integer, HostPort> configured) {
    this.configured = new TreeMap<>(configured);
  }

  @Override
  public @Nullable InetSocketAddress addressOf(int brokerId, int attempt) {
    List<HostPort> candidates =
        Stream.of(announced.get(brokerId), registered.get(brokerId), configured.get(brokerId))
            .filter(address -> address != null && address.port() != 0)
            .distinct()
            .toList();
    if (candidates.isEmpty()) {
      return null;
    }
    HostPort address = candidates.get(Math.floorMod(attempt, candidates.size()));
    return InetSocketAddress.createUnresolved(address.host(), address.port());
  }

  /** Records an address from a handshake, and returns whether it changed. */
  public boolean announced(int brokerId, HostPort address) {
    return !address.equals(announced.put(brokerId, address));
  }

  /** Records an address from the metadata, and returns whether it changed. */
  public boolean registered(int brokerId, HostPort address) {
    return !address.equals(registered.put(brokerId, address));
  }
}
