package io.millrace.broker.peer;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.IntPredicate;

/**
 * The working links between brokers. Each broker reports its own in its pings.
 *
 * <p>Raft needs only a majority, so every leader survives the failure of one link. But leaders also
 * call each other, and a broker that cannot reach the metadata leader sees no metadata changes:
 *
 * <pre>
 * broker 1 (metadata leader)  --x--  broker 2 (leads orders-0)
 *                        \         /
 *                          broker 3
 * </pre>
 *
 * <p>So broker 3 {@linkplain #relayTo relays} the calls between 1 and 2, and takes over the
 * metadata, because it is {@linkplain #betterConnected better connected}. Thread-safe.
 */
public final class PeerLinks {
  private final int self;
  private final IntPredicate isUp;
  private final Map<Integer, List<Integer>> reported = new ConcurrentSkipListMap<>();

  PeerLinks(int self, IntPredicate isUp) {
    this.self = self;
    this.isUp = isUp;
  }

  void update(int peer, List<Integer> reachable) {
    reported.put(peer, reachable);
  }

  /** Returns the peers that this broker reaches directly. */
  List<Integer> reachable() {
    return reported.keySet().stream().filter(isUp::test).toList();
  }

  /** Returns whether a broker can be reached, directly or through a relay. */
  public boolean hasRouteTo(int broker) {
    return broker == self || isUp.test(broker) || relayTo(broker) != 0;
  }

  /** Returns a peer that reaches a broker which this one does not reach, and otherwise 0. */
  public int relayTo(int broker) {
    if (broker == self || isUp.test(broker)) {
      return 0;
    }
    return reachable().stream()
        .filter(peer -> reachOf(peer).contains(broker))
        .findFirst()
        .orElse(0);
  }

  /** Returns the peers that reach every broker that this one does, and at least one more. */
  public List<Integer> betterConnected() {
    Set<Integer> own = reachOf(self);
    return reachable().stream()
        .filter(peer -> reachOf(peer).size() > own.size() && reachOf(peer).containsAll(own))
        .toList();
  }

  /** Returns whether this broker reaches two peers that do not reach each other. */
  public boolean bridgesPeers() {
    return reachable().stream().anyMatch(peer -> !reachOf(peer).containsAll(reachable()));
  }

  private Set<Integer> reachOf(int broker) {
    Set<Integer> reach =
        new HashSet<>(broker == self ? reachable() : reported.getOrDefault(broker, List.of()));
    reach.add(broker);
    return reach;
  }
}
