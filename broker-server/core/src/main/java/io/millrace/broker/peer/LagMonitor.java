package io.millrace.broker.peer;

import java.util.function.LongSupplier;

/** Tells whether this broker keeps up as a follower. Thread-safe. */
public final class LagMonitor {

  /** A broker lags if one of its replicas is further behind its leader than this. */
  private static final long MAX_LAG_MILLIS = 5000;

  /**
   * How long it still counts as lagging afterwards, because a slow follower catches up at times.
   */
  private static final long RECOVERY_MILLIS = 10_000;

  private final LongSupplier nowMillis;
  private volatile long lagsUntilMillis = Long.MIN_VALUE;

  LagMonitor(LongSupplier nowMillis) {
    this.nowMillis = nowMillis;
  }

  boolean lags() {
    return nowMillis.getAsLong() < lagsUntilMillis;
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
