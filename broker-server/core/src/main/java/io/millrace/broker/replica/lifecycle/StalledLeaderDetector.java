package io.millrace.broker.replica.lifecycle;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Detects leaders that cannot commit because a majority of disks is full.
 *
 * <p>A leader can append a record just before it learns that its followers are out of space. That
 * record blocks all later entries, including the retention entries that would free space. The
 * leader must step down, so that a replica without the unacknowledged record is elected.
 *
 * <p>Not thread-safe.
 */
final class StalledLeaderDetector {

  /** Long enough to rule out followers that are merely slow. */
  static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long MAX_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(5);

  /** A stall at one applied index. The timeout doubles each time stepping down does not help. */
  private record Stuck(long appliedIndex, long sinceNanos, long timeoutNanos) {}

  private final Map<String, Stuck> stuck = new HashMap<>();

  /**
   * Checks one Raft group. Call this about once per second.
   *
   * @param blocked whether the replica is a leader with in-flight entries that no majority can
   *     store
   */
  boolean shouldStepDown(String raftGroup, boolean blocked, long appliedIndex, long nowNanos) {
    Stuck before = stuck.get(raftGroup);
    if (before != null && before.appliedIndex() != appliedIndex) {
      stuck.remove(raftGroup);
      before = null;
    }
    if (!blocked) {
      return false;
    }
    if (before == null) {
      stuck.put(raftGroup, new Stuck(appliedIndex, nowNanos, TIMEOUT_NANOS));
      return false;
    }
    if (nowNanos - before.sinceNanos() < before.timeoutNanos()) {
      return false;
    }
    long timeout = Math.min(MAX_TIMEOUT_NANOS, 2 * before.timeoutNanos());
    stuck.put(raftGroup, new Stuck(appliedIndex, nowNanos, timeout));
    return true;
  }
}
