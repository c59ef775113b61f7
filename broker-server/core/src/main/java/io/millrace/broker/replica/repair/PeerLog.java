package io.millrace.broker.replica.repair;

import io.millrace.broker.cluster.message.LogReport;
import io.millrace.broker.cluster.message.LogReport.Condition;
import io.millrace.broker.cluster.metadata.state.MetadataImages;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.EpochTable.Epoch;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.ReplicaStateResponse;
import java.util.List;

/**
 * The state of a replica's log on another broker.
 *
 * @param present whether the broker has the replica; if false, the other fields are undefined
 * @param voting whether the replica participates in Raft
 * @param intact whether the log is free of known gaps, although it may have lost its tail
 * @param term the latest term the replica has seen
 * @param leader whether it is the leader and has applied an entry of its term
 * @param firstOffset offset of the first record at or after {@code firstIndex}
 * @param lastIndex index of the last entry, including entries not yet written
 * @param lastTerm term of the last written entry, or 0
 * @param corrupt the unreadable ranges in ascending order
 * @param joining whether the replica is new and not yet a member
 * @param logEndOffset the offset after the last readable record
 * @param generation see {@link RaftMember}
 */
record PeerLog(
    int broker,
    boolean present,
    boolean voting,
    boolean intact,
    long term,
    boolean leader,
    long firstIndex,
    long firstOffset,
    long lastIndex,
    long lastTerm,
    EpochTable terms,
    List<EntryRange> corrupt,
    boolean joining,
    long logEndOffset,
    CompactedInfo compacted,
    int generation) {

  static PeerLog of(int broker, ReplicaStateResponse response) {
    return new PeerLog(
        broker,
        response.getPresent(),
        response.getVotes(),
        response.getIntact(),
        response.getTerm(),
        response.getLeads(),
        response.getFirstIndex(),
        response.getFirstOffset(),
        response.getLastIndex(),
        response.getLastTerm(),
        new EpochTable(
            response.getTermsList().stream()
                .map(start -> new Epoch(start.getTerm(), start.getFirstIndex(), 0))
                .toList()),
        response.getCorruptList(),
        response.getJoins(),
        response.getLogEndOffset(),
        response.getCompacted(),
        response.getPresent() ? RaftMember.parse(response.getReplica()).generation() : 0);
  }

  /**
   * Returns whether the entries in {@code [first, next)} are present and not known to be corrupt.
   */
  boolean canRead(long first, long next) {
    return firstIndex <= first
        && next <= lastIndex + 1
        && corrupt.stream()
            .noneMatch(gap -> gap.getFirstIndex() < next && first < gap.getNextIndex());
  }

  /** Returns whether the peer has a compacted file that a log starting at this offset continues. */
  boolean hasCompactedBefore(long offset) {
    return compacted.getStartOffset() < offset && offset <= compacted.getEndOffset();
  }

  LogEnd end() {
    return new LogEnd(lastTerm, lastIndex);
  }

  LogReport toReport() {
    return LogReport.newBuilder()
        .setReplica(MetadataImages.nameOf(new RaftMember(broker, generation)))
        .setCondition(condition())
        .setLastTerm(lastTerm)
        .setLastIndex(lastIndex)
        .setNextOffset(logEndOffset)
        .build();
  }

  private Condition condition() {
    if (voting) {
      return Condition.VOTING;
    } else if (joining) {
      return Condition.JOINING;
    } else if (intact) {
      return Condition.LOST_UNSYNCED;
    }
    return corrupt.isEmpty() ? Condition.LOST_PROMISED : Condition.UNREADABLE;
  }
}
