package io.millrace.broker.partition.common;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.ErrorCode;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Identifies a partition by topic id and number. It is printed by name, as {@code orders-2}. */
public record PartitionId(UUID topicId, int partition, String topicName) {

  public ByteString topicIdBytes() {
    return Uuids.toBytes(topicId);
  }

  /** Creates an error whose message starts with the name of this partition. */
  public Failure error(ErrorCode code, String format, @Nullable Object... args) {
    return new Failure(code, this + ": " + format.formatted(args));
  }

  @Override
  public String toString() {
    return topicName + "-" + partition;
  }

  /** Distinguishes a follower from a new leader that is still applying earlier entries. */
  public Failure notLeader(RaftGroup raft) {
    if (raft.isLeader()) {
      return error(ErrorCode.NOT_READY, "the leader of term %s is catching up", raft.term());
    }
    int leader = raft.leader();
    String hint = leader == 0 ? "no leader is known" : "the leader is broker " + leader;
    return new Failure(
        ErrorCode.NOT_LEADER,
        this + ": this broker is not the leader; " + hint,
        leader,
        raft.term());
  }

  public Failure proposalFailed(RaftGroup raft, ProposalFailure failure) {
    if (!failure.certainlyNotAppended()) {
      return outcomeUnknown(failure.reason());
    }
    Failure error = notLeader(raft);
    String message = error.message() + "; nothing was appended: " + failure.reason();
    return new Failure(error.code(), message, error.leaderId(), error.leaderTerm());
  }

  public Failure outcomeUnknown(String reason) {
    return error(ErrorCode.OUTCOME_UNKNOWN, "%s; the write may have been stored", reason);
  }

  public Failure aboveHighWatermark(long offset, long end) {
    String message = "offset %s is above the high watermark %s";
    return error(ErrorCode.OFFSET_OUT_OF_RANGE, message, offset, end);
  }
}
