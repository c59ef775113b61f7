package io.millrace.broker.api;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionId;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetFetchPartition;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * What every request about a group at partitions is checked for. Threads: any.
 *
 * @param partitions of this broker
 */
record GroupGate(MetadataService metadata, PartitionLookup partitions, RequestLimits limits) {

  /** Refuses a bad name, too many partitions, and groups before all brokers know them. */
  void check(String group, int partitionCount) {
    limits.checkPartitions(partitionCount);
    String fault = GroupNames.validate(group);
    if (fault != null) {
      throw new RequestRejectedException(ErrorCode.INVALID_GROUP_NAME, fault);
    }
    checkFeatureLevel();
  }

  void checkFeatureLevel() {
    int level = metadata.state().featureLevel();
    if (level < MetadataState.GROUPS_FEATURE_LEVEL) {
      throw new RequestRejectedException(
          ErrorCode.NOT_READY,
          "the cluster is at feature level "
              + level
              + " as far as this broker knows, groups need "
              + MetadataState.GROUPS_FEATURE_LEVEL
              + ": upgrade all brokers");
    }
  }

  /** The partition, or why not. */
  record Found(Partition partition, ErrorInfo missing) {}

  Found find(ByteString topicIdBytes, int number) {
    UUID topicId = PartitionId.fromBytes(topicIdBytes);
    if (topicId == null) {
      return new Found(
          null,
          Errors.info(
              ErrorCode.UNKNOWN_TOPIC, "a topic id has 16 bytes, this one " + topicIdBytes.size()));
    }
    Partition partition = partitions.find(topicId, number);
    return partition == null
        ? new Found(null, partitions.explainMissing(topicId, number))
        : new Found(partition, null);
  }

  /**
   * The partitions that a request about a group is for. Without any named: those led here that know
   * it, and those of this broker without a leader. Of these nobody can say now whether they know
   * it, so they answer with an error.
   */
  List<OffsetFetchPartition> concerned(
      String group,
      List<OffsetFetchPartition> named,
      Supplier<List<LeaderDirectory.Key>> leaderless) {
    if (!named.isEmpty()) {
      return named;
    }
    List<OffsetFetchPartition> concerned = new ArrayList<>();
    for (LeaderDirectory.Key key : leaderless.get()) {
      concerned.add(partition(PartitionId.toBytes(key.topicId()), key.partition()));
    }
    for (Partition each : partitions.all()) {
      if (each.leaderTerm() != 0 && each.groups().knows(group)) {
        concerned.add(partition(each.id().topicIdBytes(), each.id().partition()));
      }
    }
    return concerned;
  }

  private static OffsetFetchPartition partition(ByteString topicId, int number) {
    return OffsetFetchPartition.newBuilder().setTopicId(topicId).setPartition(number).build();
  }

  /** What one partition is asked. */
  interface Question<R> {
    /**
     * @param done gets the result exactly once, on any thread
     */
    void ask(Partition partition, Consumer<R> done);
  }

  /**
   * Asks a partition.
   *
   * @param failed its result when it is not here
   */
  <R> CompletableFuture<R> ask(
      ByteString topicId, int number, Question<R> question, Function<ErrorInfo, R> failed) {
    CompletableFuture<R> result = new CompletableFuture<>();
    Found found = find(topicId, number);
    if (found.partition() == null) {
      result.complete(failed.apply(found.missing()));
    } else {
      question.ask(found.partition(), result::complete);
    }
    return result;
  }
}
