package io.millrace.broker.api;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.offsets.GroupOffsetManager;
import io.millrace.broker.partition.offsets.GroupReply;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.broker.partition.state.ProcessedOffsets;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DeleteRecordsResult;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Translates between protocol messages and the offset operations of a {@link Partition}. */
public final class PartitionMessages {

  private PartitionMessages() {}

  /** Returns the local replica, or null if there is none or the topic id is malformed. */
  public static @Nullable Partition find(
      PartitionLookup partitions, ByteString topicId, int partition) {
    UUID id = Uuids.orNull(topicId);
    return id == null ? null : partitions.find(id, partition);
  }

  /** Returns the error for a partition that {@link #find} did not find. */
  public static Failure notFound(PartitionLookup partitions, ByteString topicId, int partition) {
    UUID id = Uuids.orNull(topicId);
    return id == null
        ? new Failure(ErrorCode.UNKNOWN_TOPIC, "a topic id has 16 bytes, not " + topicId.size())
        : partitions.explainMissing(id, partition);
  }

  public static void deleteRecords(
      Partition partition, DeleteRecordsPartition request, Consumer<DeleteRecordsResult> done) {
    DeleteRecordsResult.Builder result = DeleteRecordsResult.newBuilder();
    result.setTopicId(partition.id().topicIdBytes()).setPartition(partition.id().partition());
    Consumer<Status> respond =
        status -> {
          if (status instanceof Failure error) {
            result.setError(error.toInfo());
          } else {
            result.setLogStartOffset(partition.logStartOffset());
          }
          done.accept(result.build());
        };
    if (request.hasProducersIdleMillis()) {
      partition.maintenance().expireProducers(request.getProducersIdleMillis(), respond);
    } else {
      partition.maintenance().deleteRecords(request.getBefore(), respond);
    }
  }

  public static void claim(
      Partition partition,
      String group,
      String member,
      String user,
      ClaimPartition request,
      Consumer<Supplier<ClaimResult>> done) {
    if (member.length() > GroupNames.MAX_CHARS) {
      String message =
          "the member name has %s characters; the limit is %s"
              .formatted(member.length(), GroupNames.MAX_CHARS);
      Failure error = new Failure(ErrorCode.MALFORMED_REQUEST, message);
      done.accept(claimResult(partition, request, 0, new GroupReply(error, null)));
      return;
    }
    ClaimCommand claim =
        ClaimCommand.newBuilder()
            .setEpoch(request.getEpoch())
            .setMember(member)
            .setStartValue(request.getStartValue())
            .setStartOffset(request.getStartOffset())
            .build();
    Consumer<GroupReply> respond =
        reply -> done.accept(claimResult(partition, request, partition.leaderTerm(), reply));
    partition.groups().claim(group, user, claim, respond);
  }

  /** While the result waits for the other partitions, it holds only one compact page of ranges. */
  private static Supplier<ClaimResult> claimResult(
      Partition partition, ClaimPartition request, long term, GroupReply reply) {
    ClaimResult.Builder result = ClaimResult.newBuilder().setTerm(term);
    result.setTopicId(partition.id().topicIdBytes()).setPartition(partition.id().partition());
    GroupOutcome outcome = reply.outcome();
    if (outcome != null) {
      result
          .setFenceEpoch(outcome.after().fenceEpoch())
          .setHolder(outcome.after().holder())
          .setLogStartOffset(outcome.logStartOffset())
          .setHighWatermark(outcome.highWatermark());
    }
    if (!reply.status().isOk()) {
      return result.setError(reply.status().toInfo())::build;
    }
    // An accepted claim has an outcome, and has either found an offset or applied its start policy.
    ProcessedOffsets processed = requireNonNull(requireNonNull(outcome).after().processed());
    result
        .setOffset(processed.offset())
        .setRecordsLost(processed.countUnprocessed(0, outcome.logStartOffset()))
        .setStarted(outcome.started())
        .setMetadata(outcome.after().metadata());
    ProcessedOffsets page = processed.page(request.getProcessedFrom());
    return () -> result.clone().addAllProcessed(ranges(page)).build();
  }

  public static void commit(
      Partition partition,
      String group,
      String user,
      CommitPartition request,
      Consumer<CommitResult> done) {
    CommitCommand.Builder commit =
        CommitCommand.newBuilder()
            .setClaimEpoch(request.getClaimEpoch())
            .setOffset(request.getOffset())
            .setRewind(request.getRewind())
            .setRelease(request.getRelease())
            .setMetadata(request.getMetadata())
            .setUnchecked(request.getUnchecked())
            .setLeaderEpoch(request.getLeaderEpoch())
            .setFenceEpoch(request.getFenceEpoch());
    if (request.hasTransaction()) {
      commit.setTransaction(request.getTransaction());
    }
    for (OffsetRange range : request.getProcessedList()) {
      commit.addRanges(range.getFirst()).addRanges(range.getEnd());
    }
    Consumer<GroupReply> respond = reply -> done.accept(commitResult(partition, group, reply));
    partition.groups().commit(group, user, commit.build(), respond);
  }

  private static CommitResult commitResult(Partition partition, String group, GroupReply reply) {
    CommitResult.Builder result = CommitResult.newBuilder();
    result.setTopicId(partition.id().topicIdBytes()).setPartition(partition.id().partition());
    if (reply.outcome() != null) {
      GroupOffsets offsets = reply.outcome().after();
      result.setFenceEpoch(offsets.fenceEpoch()).setHolder(offsets.holder());
      result.setOffset(offsets.processed() == null ? 0 : offsets.processed().offset());
      result.setStaged(partition.transactions().hasStagedOffsets(group));
    } else if (reply.status().code() == ErrorCode.CLAIM_FENCED) {
      result.setFenceEpoch(partition.groups().fenceEpoch(group));
    }
    return reply.status().isOk()
        ? result.build()
        : result.setError(reply.status().toInfo()).build();
  }

  public static void erase(
      Partition partition, GroupEraseRequest request, Consumer<GroupEraseResult> done) {
    Consumer<GroupReply> respond = reply -> done.accept(eraseResult(partition, reply));
    partition
        .groups()
        .erase(
            request.getGroup(),
            request.getFenceEpoch(),
            request.getUnlessCommittedAfterMillis(),
            respond);
  }

  private static GroupEraseResult eraseResult(Partition partition, GroupReply reply) {
    GroupEraseResult.Builder result = GroupEraseResult.newBuilder();
    if (reply.outcome() != null && !reply.status().isOk()) {
      result.setFenceEpoch(reply.outcome().after().fenceEpoch());
    }
    result.setTopicId(partition.id().topicIdBytes()).setPartition(partition.id().partition());
    return reply.status().isOk()
        ? result.build()
        : result.setError(reply.status().toInfo()).build();
  }

  /**
   * Reads a group's progress. {@code retentionMillis} is the topic's, or 0 for unlimited. The page
   * of processed ranges starts at the offset {@code processedFrom}.
   */
  public static OffsetFetchResult readOffsets(
      Partition partition,
      String group,
      boolean willStart,
      long retentionMillis,
      long processedFrom) {
    // Read this first. If a transaction commits in between, the offset is then the new one.
    boolean staged = partition.transactions().hasStagedOffsets(group);
    GroupOffsetManager.Progress progress = partition.groups().read(group, willStart);
    OffsetFetchResult.Builder result =
        OffsetFetchResult.newBuilder()
            .setTopicId(partition.id().topicIdBytes())
            .setTopic(partition.id().topicName())
            .setPartition(partition.id().partition())
            .setTerm(partition.leaderTerm());
    if (!progress.status().isOk()) {
      return result.setError(progress.status().toInfo()).build();
    }
    GroupOffsets offsets = progress.offsets();
    result
        .setGroup(group)
        .setFenceEpoch(offsets.fenceEpoch())
        .setHolder(offsets.holder())
        .setSentEnd(progress.fetchedUpTo())
        .setBlocker(describeBlocker(partition, group, progress))
        .setStaged(staged)
        .setStartsAtBeginning(willStart && offsets.processed() == null)
        .setGrownAtOffset(partition.barrierGates().barriers().newestOffset())
        .setLagRecords(progress.lagRecords())
        .setLagMillis(progress.lagMillis())
        .setRetentionLeftMillis(progress.retentionLeftMillis(retentionMillis))
        .setLogStartOffset(progress.logStartOffset())
        .setHighWatermark(progress.highWatermark());
    ProcessedOffsets processed = offsets.processed();
    if (processed != null) {
      result
          .setCommitted(true)
          .setOffset(processed.offset())
          .addAllProcessed(ranges(processed.page(processedFrom)))
          .setProcessedRecords(processed.countInRanges())
          .setMetadata(offsets.metadata())
          .setLeaderEpoch(offsets.leaderEpoch())
          .setCommitLogTimeMillis(offsets.commitTimeMillis())
          .setRecordsLost(
              processed.offset() < 0
                  ? 0
                  : processed.countUnprocessed(0, progress.logStartOffset()));
    }
    return result.build();
  }

  private static String describeBlocker(
      Partition partition, String group, GroupOffsetManager.Progress progress) {
    String barrier = partition.barrierGates().describe(group);
    long position = Math.max(progress.fetchedUpTo(), partition.groups().firstUnprocessed(group));
    return barrier.isEmpty() ? partition.transactions().describeBlocker(position) : barrier;
  }

  private static List<OffsetRange> ranges(ProcessedOffsets processed) {
    return IntStream.range(0, processed.ranges())
        .mapToObj(i -> range(processed.first(i), processed.end(i)))
        .toList();
  }

  static OffsetRange range(long first, long end) {
    return OffsetRange.newBuilder().setFirst(first).setEnd(end).build();
  }

  public static FsyncPolicy toWire(io.millrace.broker.log.FsyncPolicy policy) {
    return switch (policy) {
      case ALWAYS -> FsyncPolicy.FSYNC_ALWAYS;
      case INTERVAL -> FsyncPolicy.FSYNC_INTERVAL;
      case OS -> FsyncPolicy.FSYNC_OS;
    };
  }
}
