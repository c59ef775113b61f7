package io.millrace.broker.peer;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;

/**
 * The brokers that do not keep up as followers, as each reports in its pings. The balancer gives
 * them no leaderships, because a saturated link or disk would delay the producers.
 *
 * <p>A broker can also have all entries, but still be <em>loading</em> the state that a module
 * derives from them. As a leader, it would make clients wait for that state.
 *
 * <p>Thread-safe.
 */
public final class LaggingBrokers {

  /** A broker lags if one of its replicas is further behind its leader than this. */
  static final long MAX_LAG_MILLIS = 5000;

  /** How long it still counts as lagging afterwards, so that leaders do not move back and forth. */
  static final long RECOVERY_MILLIS = 10_000;

  private final int self;
  private final LongSupplier nowMillis;
  private final Map<Integer, Integer> leadersAheadOfPeer = new ConcurrentHashMap<>();

  private final Map<Integer, Boolean> peerIsLoading = new ConcurrentHashMap<>();
  private final List<BooleanSupplier> localLoading = new CopyOnWriteArrayList<>();

  /** Until when this broker counts as lagging behind each of the brokers that it copies from. */
  private final Map<Integer, Long> lagsUntilMillis = new ConcurrentHashMap<>();

  LaggingBrokers(int self, LongSupplier nowMillis) {
    this.self = self;
    this.nowMillis = nowMillis;
  }

  /** Returns whether this broker or a peer lags. */
  boolean lagsBehindAny(int brokerId) {
    return leadersAheadOf(brokerId) > 0;
  }

  /** Returns whether a broker lags behind more than one other. */
  boolean lagsBehindSeveral(int brokerId) {
    return leadersAheadOf(brokerId) > 1;
  }

  /** Returns the number of brokers that a broker lags behind. */
  int leadersAheadOf(int brokerId) {
    if (brokerId != self) {
      return leadersAheadOfPeer.getOrDefault(brokerId, 0);
    }
    long now = nowMillis.getAsLong();
    return (int) lagsUntilMillis.values().stream().filter(until -> now < until).count();
  }

  /** Returns whether this broker or a peer is loading. */
  public boolean isLoading(int brokerId) {
    return brokerId == self
        ? localLoading.stream().anyMatch(BooleanSupplier::getAsBoolean)
        : peerIsLoading.getOrDefault(brokerId, false);
  }

  /** Makes this broker count as loading while a condition holds. */
  public void addLoading(BooleanSupplier condition) {
    localLoading.add(condition);
  }

  void update(int peer, int leadersAhead, boolean loading) {
    peerIsLoading.put(peer, loading);
    leadersAheadOfPeer.put(peer, leadersAhead);
  }

  /** Starts measuring the lag of a local replica. */
  public ReplicaLag newReplica() {
    return new ReplicaLag();
  }

  /**
   * Starts measuring the lag of a local replica under repair, which is behind from now on.
   *
   * @return an action to run whenever the repair copies entries from a broker. A repair that only
   *     waits, for example for an operator, does not make its broker lag.
   */
  public IntConsumer newRepair() {
    long startMillis = nowMillis.getAsLong();
    return source -> behindSince(source, startMillis);
  }

  private void behindSince(int leader, long sinceMillis) {
    long now = nowMillis.getAsLong();
    if (now - sinceMillis > MAX_LAG_MILLIS) {
      lagsUntilMillis.put(leader, now + RECOVERY_MILLIS);
    }
  }

  /**
   * Measures lag in time, like Kafka's {@code replica.lag.time.max.ms} (KIP-16). A busy follower
   * always trails its leader, but a healthy one soon has what the leader had a moment ago. Not
   * thread-safe.
   */
  public final class ReplicaLag {
    private long goalIndex;
    private long goalSetMillis;

    /** Records where the replica's log ends, and which index the leader has reached. */
    public void observe(long lastIndex, int leader, long leaderIndex) {
      if (lastIndex >= goalIndex) {
        goalIndex = leaderIndex;
        goalSetMillis = nowMillis.getAsLong();
      } else {
        behindSince(leader, goalSetMillis);
      }
    }
  }
}
