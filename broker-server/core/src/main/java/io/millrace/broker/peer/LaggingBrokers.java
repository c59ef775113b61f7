package io.millrace.broker.peer;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * The brokers that do not keep up as followers, as each reports in its pings. The link or the disk
 * of such a broker is saturated, so it would delay the producers of any partition that it leads. It
 * therefore hands its leaderships to others, and the balancer gives it none. Thread-safe.
 */
public final class LaggingBrokers {

  /** A broker lags if one of its replicas is further behind its leader than this. */
  static final long MAX_LAG_MILLIS = 5000;

  /** How long it still counts as lagging afterwards, so that leaders do not move back and forth. */
  static final long RECOVERY_MILLIS = 10_000;

  private final int self;
  private final LongSupplier nowMillis;
  private final Set<Integer> peers = ConcurrentHashMap.newKeySet();
  private volatile long lagsUntilMillis = Long.MIN_VALUE;

  LaggingBrokers(int self, LongSupplier nowMillis) {
    this.self = self;
    this.nowMillis = nowMillis;
  }

  /** Returns whether this broker or a peer lags. */
  public boolean contains(int brokerId) {
    return brokerId == self ? nowMillis.getAsLong() < lagsUntilMillis : peers.contains(brokerId);
  }

  void update(int peer, boolean lags) {
    if (lags) {
      peers.add(peer);
    } else {
      peers.remove(peer);
    }
  }

  /** Starts measuring the lag of a local replica. */
  public ReplicaLag newReplica() {
    return new ReplicaLag();
  }

  /**
   * Starts measuring the lag of a local replica under repair, which is behind from now on.
   *
   * @return an action to run whenever the repair copies entries. A repair that only waits, for
   *     example for an operator, does not make its broker lag.
   */
  public Runnable newRepair() {
    long startMillis = nowMillis.getAsLong();
    return () -> behindSince(startMillis);
  }

  private void behindSince(long sinceMillis) {
    long now = nowMillis.getAsLong();
    if (now - sinceMillis > MAX_LAG_MILLIS) {
      lagsUntilMillis = now + RECOVERY_MILLIS;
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
    public void observe(long lastIndex, long leaderIndex) {
      if (lastIndex >= goalIndex) {
        goalIndex = leaderIndex;
        goalSetMillis = nowMillis.getAsLong();
      } else {
        behindSince(goalSetMillis);
      }
    }
  }
}
