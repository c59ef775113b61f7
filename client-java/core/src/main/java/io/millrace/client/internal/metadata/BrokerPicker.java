package io.millrace.client.internal.metadata;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.Connections;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Picks brokers in turn for requests that any broker can serve, preferring those that are connected
 * and responsive. Thread-safe.
 */
final class BrokerPicker {

  /** A broker silent for this long is tried last, so a false suspicion is harmless. */
  private static final long SILENT_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  /** Two of five brokers can be isolated together. Any three include one from the majority. */
  private static final int MIN_USABLE_BROKERS = 3;

  private final List<BrokerAddress> bootstrap;
  private final Supplier<ClusterView> view;
  private final Connections connections;

  @GuardedBy("this")
  private int turn;

  BrokerPicker(List<BrokerAddress> bootstrap, Supplier<ClusterView> view, Connections connections) {
    this.bootstrap = bootstrap;
    this.view = view;
    this.connections = connections;
  }

  /** Returns the known brokers followed by the bootstrap addresses, in case brokers have moved. */
  Set<BrokerAddress> all() {
    Set<BrokerAddress> all = new LinkedHashSet<>(view.get().brokers().values());
    all.addAll(bootstrap);
    return all;
  }

  /** Connects to more brokers in the background if too few are usable. */
  void openMore() {
    List<BrokerAddress> others = new ArrayList<>();
    int usable = 0;
    for (BrokerAddress address : all()) {
      if (!connections.isReady(address)) {
        others.add(address);
      } else if (!connections.isSilent(address, SILENT_NANOS)) {
        usable++;
      }
    }
    if (usable < MIN_USABLE_BROKERS) {
      others.forEach(connections::open);
    }
  }

  /** Returns a broker that has not been tried, or null. */
  synchronized @Nullable BrokerAddress next(Set<BrokerAddress> tried) {
    List<BrokerAddress> candidates = all().stream().filter(a -> !tried.contains(a)).toList();
    if (candidates.isEmpty()) {
      return null;
    }
    turn = turn + 1 & Integer.MAX_VALUE;
    for (int i = 0; i < candidates.size(); i++) {
      BrokerAddress address = candidates.get((turn + i) % candidates.size());
      if (connections.isReady(address) && !connections.isSilent(address, SILENT_NANOS)) {
        return address;
      }
    }
    for (int i = 0; i < candidates.size(); i++) {
      BrokerAddress address = candidates.get((turn + i) % candidates.size());
      if (!connections.isSilent(address, SILENT_NANOS)) {
        return address;
      }
    }
    return candidates.get(turn % candidates.size());
  }
}
