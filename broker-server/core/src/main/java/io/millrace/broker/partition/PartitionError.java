package io.millrace.broker.partition;

import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.ErrorCode;

/**
 * The reason why a partition operation failed. The code's outcome tells whether the operation may
 * have taken effect anyway.
 *
 * @param leaderId with {@code NOT_LEADER}, the current leader, or 0 if it is unknown
 * @param leaderTerm the term that {@code leaderId} refers to, or 0 if there is no leader hint
 */
public record PartitionError(ErrorCode code, String message, int leaderId, long leaderTerm)
    implements Status {

  public PartitionError(ErrorCode code, String message) {
    this(code, message, 0, 0);
  }

  /** Distinguishes a follower from a new leader that is still applying earlier entries. */
  static PartitionError notLeader(PartitionId id, RaftGroup raft) {
    if (raft.isLeader()) {
      return id.error(ErrorCode.NOT_READY, "the leader of term %s is catching up", raft.term());
    }
    int leader = raft.leader();
    String hint = leader == 0 ? "no leader is known" : "the leader is broker " + leader;
    return new PartitionError(
        ErrorCode.NOT_LEADER, id + ": this broker is not the leader; " + hint, leader, raft.term());
  }

  static PartitionError proposalFailed(PartitionId id, RaftGroup raft, ProposalFailure failure) {
    if (!failure.certainlyNotAppended()) {
      return outcomeUnknown(id, failure.reason());
    }
    PartitionError error = notLeader(id, raft);
    String message = error.message + "; nothing was appended: " + failure.reason();
    return new PartitionError(error.code, message, error.leaderId, error.leaderTerm);
  }

  static PartitionError outcomeUnknown(PartitionId id, String reason) {
    return id.error(ErrorCode.OUTCOME_UNKNOWN, "%s; the write may have been stored", reason);
  }
}
