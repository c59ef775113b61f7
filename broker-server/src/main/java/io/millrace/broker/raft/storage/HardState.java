package io.millrace.broker.raft.storage;

import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.StoredHealth;

/**
 * The persistent state of a replica apart from its log: Raft's {@code currentTerm} and {@code
 * votedFor} (Raft figure 2), plus any known storage faults.
 *
 * @param term the latest term this replica has seen
 * @param votedFor the peer it voted for in that term, or empty
 * @param health whether the replica may participate in Raft
 * @param reason why the replica is unhealthy, or empty
 * @param recoveryPoint the position up to which the log is known to be fsynced, or null
 * @param syncFailedAfter the last durable index before a failed fsync, or -1. Later entries must be
 *     truncated: they may exist only in the page cache, even if another fsync succeeds.
 * @param corruptIndex an unreadable entry if the health is {@code STORED_DAMAGED}, otherwise 0
 * @param lossPermittedFrom the offset from which an operator has accepted the loss of unrecoverable
 *     records, or {@link #NO_LOSS}
 */
public record HardState(
    long term,
    String votedFor,
    StoredHealth health,
    String reason,
    RecoveryPoint recoveryPoint,
    long syncFailedAfter,
    long corruptIndex,
    long lossPermittedFrom) {

  static final long NO_FAILURE = -1;

  public static final long NO_LOSS = -1;

  public static final HardState NEW =
      new HardState(0, "", StoredHealth.STORED_OK, "", null, NO_FAILURE, 0, NO_LOSS);

  /** Nothing above this mark may be kept of the log; null = all may. */
  public RecoveryPoint failedAbove() {
    return syncFailedAfter == NO_FAILURE ? null : new RecoveryPoint(syncFailedAfter, 0, 0);
  }

  HardState withVote(long newTerm, String newVotedFor) {
    return new HardState(
        newTerm,
        newVotedFor,
        health,
        reason,
        recoveryPoint,
        syncFailedAfter,
        corruptIndex,
        lossPermittedFrom);
  }

  /**
   * Becoming healthy revokes the permission to lose data, so that it cannot apply to a later fault.
   */
  HardState withHealth(StoredHealth newHealth, String newReason) {
    return new HardState(
        term,
        votedFor,
        newHealth,
        newReason,
        recoveryPoint,
        syncFailedAfter,
        0,
        newHealth == StoredHealth.STORED_OK ? NO_LOSS : lossPermittedFrom);
  }

  HardState withCorruption(long index, String newReason) {
    return new HardState(
        term,
        votedFor,
        StoredHealth.STORED_DAMAGED,
        newReason,
        recoveryPoint,
        syncFailedAfter,
        index,
        lossPermittedFrom);
  }

  HardState withRecoveryPoint(RecoveryPoint point) {
    return new HardState(
        term, votedFor, health, reason, point, syncFailedAfter, corruptIndex, lossPermittedFrom);
  }

  HardState withSyncFailedAfter(long index) {
    return new HardState(
        term, votedFor, health, reason, recoveryPoint, index, corruptIndex, lossPermittedFrom);
  }

  /** Copies the faults from a state that could not be persisted. */
  HardState withFaultsOf(HardState other) {
    boolean unhealthy = other.health != StoredHealth.STORED_OK;
    boolean failed = other.syncFailedAfter != NO_FAILURE;
    return new HardState(
        term,
        votedFor,
        unhealthy ? other.health : health,
        unhealthy ? other.reason : reason,
        failed ? other.recoveryPoint : recoveryPoint,
        failed ? other.syncFailedAfter : syncFailedAfter,
        unhealthy ? other.corruptIndex : corruptIndex,
        lossPermittedFrom);
  }

  HardState withLossPermittedFrom(long offset) {
    return new HardState(
        term, votedFor, health, reason, recoveryPoint, syncFailedAfter, corruptIndex, offset);
  }
}
