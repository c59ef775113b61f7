package io.millrace.client.fake;

import com.google.protobuf.ByteString;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.StartPolicy;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;

/** A model of claims and offset commits. Guarded by the cluster's lock. */
final class FakeClaims {

  /** A consumer group's state in one partition. */
  static final class GroupState {
    long fence;
    String holder = "";
    boolean held;
    long offset = -1;
    final TreeSet<Long> processed = new TreeSet<>();
    int commits;
  }

  private final FakeCluster cluster;
  private final Map<String, Map<FakeGroups.PartId, GroupState>> groupState = new HashMap<>();

  FakeClaims(FakeCluster cluster) {
    this.cluster = cluster;
  }

  GroupState groupState(String group, ByteString topicId, int partition) {
    return groupState
        .computeIfAbsent(group, g -> new HashMap<>())
        .computeIfAbsent(new FakeGroups.PartId(topicId, partition), p -> new GroupState());
  }

  ClaimResponse claim(FakeBroker broker, ClaimRequest request) {
    ClaimResponse.Builder response = ClaimResponse.newBuilder().setContext(cluster.context());
    for (ClaimPartition requested : request.getPartitionsList()) {
      ClaimResult.Builder result =
          ClaimResult.newBuilder()
              .setTopicId(requested.getTopicId())
              .setPartition(requested.getPartition());
      FakePartition p = cluster.find(requested.getTopicId(), requested.getPartition());
      GroupState of =
          groupState(request.getGroup(), requested.getTopicId(), requested.getPartition());
      boolean taken =
          requested.getEpoch() > of.fence
              || requested.getEpoch() == of.fence && of.holder.equals(request.getMember());
      if (p == null) {
        result.setError(Errors.info(ErrorCode.UNKNOWN_TOPIC, "no such topic id"));
      } else if (p.leader != broker.id) {
        result.setError(cluster.notLeader(p));
      } else if (!taken) {
        result
            .setError(Errors.info(ErrorCode.CLAIM_FENCED, "claimed with " + of.fence))
            .setFenceEpoch(of.fence);
      } else if (cluster.transactions.isStaged(of)) {
        result.setError(Errors.info(ErrorCode.NOT_READY, "offsets are staged"));
      } else {
        of.fence = requested.getEpoch();
        of.holder = request.getMember();
        of.held = true;
        if (of.offset < 0) {
          of.offset =
              requested.getStart() == StartPolicy.START_LATEST
                  ? p.end
                  : requested.getStart() == StartPolicy.START_OFFSET
                      ? requested.getStartOffset()
                      : p.logStartOffset;
          result.setStarted(true);
        }
        result
            .setOffset(of.offset)
            .setLogStartOffset(p.logStartOffset)
            .setHighWatermark(p.end)
            .setRecordsLost(missing(of, 0, p.logStartOffset))
            .setFenceEpoch(of.fence)
            .setHolder(of.holder);
        ranges(of).stream()
            .filter(range -> range.getFirst() >= requested.getProcessedFrom())
            .limit(ProcessedRanges.MAX_PER_MESSAGE)
            .forEach(result::addProcessed);
      }
      response.addResults(result);
    }
    return response.build();
  }

  ClaimResponse rejectEach(ClaimRequest request, ErrorInfo error) {
    ClaimResponse.Builder response = ClaimResponse.newBuilder().setContext(cluster.context());
    for (ClaimPartition requested : request.getPartitionsList()) {
      response.addResults(
          ClaimResult.newBuilder()
              .setTopicId(requested.getTopicId())
              .setPartition(requested.getPartition())
              .setError(error));
    }
    return response.build();
  }

  private static List<OffsetRange> ranges(GroupState of) {
    List<OffsetRange> ranges = new ArrayList<>();
    long first = -1;
    long next = -1;
    for (long offset : of.processed) {
      if (offset != next) {
        if (first >= 0) {
          ranges.add(OffsetRange.newBuilder().setFirst(first).setEnd(next).build());
        }
        first = offset;
      }
      next = offset + 1;
    }
    if (first >= 0) {
      ranges.add(OffsetRange.newBuilder().setFirst(first).setEnd(next).build());
    }
    return ranges;
  }

  CommitResponse commit(FakeBroker broker, CommitRequest request) {
    CommitResponse.Builder response = CommitResponse.newBuilder().setContext(cluster.context());
    for (CommitPartition requested : request.getPartitionsList()) {
      CommitResult.Builder result =
          CommitResult.newBuilder()
              .setTopicId(requested.getTopicId())
              .setPartition(requested.getPartition());
      FakePartition p = cluster.find(requested.getTopicId(), requested.getPartition());
      GroupState of =
          groupState(request.getGroup(), requested.getTopicId(), requested.getPartition());
      if (p == null) {
        result.setError(Errors.info(ErrorCode.UNKNOWN_TOPIC, "no such topic id"));
      } else if (p.leader != broker.id) {
        result.setError(cluster.notLeader(p));
      } else if (requested.getClaimEpoch() < of.fence) {
        result.setError(Errors.info(ErrorCode.CLAIM_FENCED, "claimed with " + of.fence));
      } else if (requested.getClaimEpoch() > of.fence || !of.held) {
        result.setError(Errors.info(ErrorCode.NOT_CLAIMED, "not claimed"));
      } else if (requested.getOffset() > p.end) {
        result.setError(Errors.info(ErrorCode.OFFSET_OUT_OF_RANGE, "beyond the end"));
      } else if (requested.getProcessedCount() > ProcessedRanges.MAX_PER_MESSAGE) {
        result.setError(Errors.info(ErrorCode.MALFORMED_REQUEST, "too many ranges"));
      } else if (requested.hasTransaction()) {
        cluster.transactions.stage(of, () -> store(of, requested));
      } else {
        store(of, requested);
        result.setOffset(of.offset).setFenceEpoch(of.fence).setHolder(of.holder);
      }
      response.addResults(result);
    }
    return response.build();
  }

  private static void store(GroupState of, CommitPartition commit) {
    if (commit.getRewind()) {
      of.processed.clear();
      of.offset = commit.getOffset();
    }
    of.offset = Math.max(of.offset, commit.getOffset());
    for (OffsetRange range : commit.getProcessedList()) {
      for (long o = range.getFirst(); o < range.getEnd(); o++) {
        of.processed.add(o);
      }
    }
    of.processed.headSet(of.offset).clear();
    while (of.processed.remove(of.offset)) {
      of.offset++;
    }
    of.held &= !commit.getRelease();
    of.commits++;
  }

  /** Counts the unprocessed offsets in a range. */
  static long missing(GroupState of, long first, long end) {
    long from = Math.max(first, of.offset);
    return from >= end ? 0 : end - from - of.processed.subSet(from, end).size();
  }

  /** Returns an error unless the fetch comes from the partition's owner. */
  ErrorInfo rejection(String group, ByteString topicId, int partition, long claimEpoch) {
    if (group.isEmpty()) {
      return null;
    }
    GroupState of = groupState(group, topicId, partition);
    if (claimEpoch < of.fence) {
      return Errors.info(ErrorCode.CLAIM_FENCED, "claimed with " + of.fence);
    }
    return claimEpoch == of.fence && of.held
        ? null
        : Errors.info(ErrorCode.NOT_CLAIMED, "not claimed");
  }
}
