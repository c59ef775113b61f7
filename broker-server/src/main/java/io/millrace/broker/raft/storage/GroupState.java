package io.millrace.broker.raft.storage;

import io.millrace.broker.log.SyncMark;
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
public record GroupState(
    long term,
    String votedFor,
    StoredHealth health,
    String reason,
    SyncMark mark,
    long failedBehind,
    long damagedIndex,
    long lossPermittedFrom) {

  static final long NO_FAILURE = -1;

  public static final long NO_LOSS = -1;

  public static final GroupState NEW =
      new GroupState(0, "", StoredHealth.STORED_OK, "", null, NO_FAILURE, 0, NO_LOSS);

  /** Nothing above this mark may be kept of the log; null = all may. */
  public SyncMark failedAbove() {
    return failedBehind == NO_FAILURE ? null : new SyncMark(failedBehind, 0, 0);
  }

  GroupState withVote(long newTerm, String newVotedFor) {
    return new GroupState(
        newTerm, newVotedFor, health, reason, mark, failedBehind, damagedIndex, lossPermittedFrom);
  }

  /**
   * Becoming healthy revokes the permission to lose data, so that it cannot apply to a later fault.
   */
  GroupState withHealth(StoredHealth newHealth, String newReason) {
    return new GroupState(
        term,
        votedFor,
        newHealth,
        newReason,
        mark,
        failedBehind,
        0,
        newHealth == StoredHealth.STORED_OK ? NO_LOSS : lossPermittedFrom);
  }

  GroupState withDamage(long index, String newReason) {
    return new GroupState(
        term,
        votedFor,
        StoredHealth.STORED_DAMAGED,
        newReason,
        mark,
        failedBehind,
        index,
        lossPermittedFrom);
  }

  GroupState withMark(SyncMark newMark) {
    return new GroupState(
        term, votedFor, health, reason, newMark, failedBehind, damagedIndex, lossPermittedFrom);
  }

  GroupState withFailedBehind(long index) {
    return new GroupState(
        term, votedFor, health, reason, mark, index, damagedIndex, lossPermittedFrom);
  }

  /** Copies the faults from a state that could not be persisted. */
  GroupState withTroublesOf(GroupState other) {
    boolean sick = other.health != StoredHealth.STORED_OK;
    boolean failed = other.failedBehind != NO_FAILURE;
    return new GroupState(
        term,
        votedFor,
        sick ? other.health : health,
        sick ? other.reason : reason,
        failed ? other.mark : mark,
        failed ? other.failedBehind : failedBehind,
        sick ? other.damagedIndex : damagedIndex,
        lossPermittedFrom);
  }

  GroupState withLossPermittedFrom(long offset) {
    return new GroupState(term, votedFor, health, reason, mark, failedBehind, damagedIndex, offset);
  }
}
