package io.millrace.broker.peer;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/** Tells whether this broker keeps up as a follower. Thread-safe. */
public final class LagMonitor {

  /** A broker lags if one of its replicas is further behind its leader than this. */
  private static final long MAX_LAG_MILLIS = 5000;

  /**
   * How long it still counts as lagging afterwards, because a slow follower catches up at times.
   */
  private static final long RECOVERY_MILLIS = 10_000;

  private final LongSupplier nowMillis;

  /** Until when this broker counts as lagging behind each leader. The key of a repair is 0. */
  private final Map<Integer, Long> lagsUntilMillis = new ConcurrentHashMap<>();

  LagMonitor(LongSupplier nowMillis) {
    this.nowMillis = nowMillis;
  }

  boolean lags() {
    return leadersAhead().findAny().isPresent();
  }

  /**
   * Returns whether this broker lags behind the leaders on several brokers. Lag behind one may be
   * that broker's fault. Lag behind several is this broker's: most often, its incoming link is too
   * slow, and then the records of its own producers wait on that link too.
   */
  public boolean lagsBehindSeveral() {
    return leadersAhead().filter(leader -> leader != 0).count() > 1;
  }

  private Stream<Integer> leadersAhead() {
    long now = nowMillis.getAsLong();
    return lagsUntilMillis.entrySet().stream()
        .filter(until -> now < until.getValue())
        .map(Map.Entry::getKey);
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
    return () -> behindSince(0, startMillis);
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
    public void observe(int leader, long lastIndex, long leaderIndex) {
      if (lastIndex >= goalIndex) {
        goalIndex = leaderIndex;
        goalSetMillis = nowMillis.getAsLong();
      } else {
        behindSince(leader, goalSetMillis);
      }
    }
  }
}
