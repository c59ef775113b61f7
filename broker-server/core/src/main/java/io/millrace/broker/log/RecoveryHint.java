package io.millrace.broker.log;

import org.jspecify.annotations.Nullable;

/**
 * Facts from outside the log that recovery needs.
 *
 * @param checkpointIndex the index of the newest checkpoint, or 0
 * @param recoveryPoint the recovery point that the owner stored, possibly stale; null if none
 * @param bootChanged whether the machine may have rebooted and lost unsynced data. It must stay
 *     true until an open succeeds, because an interrupted recovery may leave the torn tail.
 */
public record RecoveryHint(
    long checkpointIndex, @Nullable RecoveryPoint recoveryPoint, boolean bootChanged) {

  public static final RecoveryHint NONE = new RecoveryHint(0, null, false);

  /** Returns the highest index that the owner knows to be durable. */
  long durableIndex() {
    return Math.max(checkpointIndex, recoveryPoint == null ? 0 : recoveryPoint.index());
  }
}
