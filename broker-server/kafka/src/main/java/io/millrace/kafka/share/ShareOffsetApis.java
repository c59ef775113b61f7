package io.millrace.kafka.share;

import static io.millrace.broker.common.Futures.inOrder;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.Ids;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.QueueSettings;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestPartition;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestTopic;
import org.apache.kafka.common.message.AlterShareGroupOffsetsResponseData;
import org.apache.kafka.common.message.AlterShareGroupOffsetsResponseData.AlterShareGroupOffsetsResponsePartition;
import org.apache.kafka.common.message.AlterShareGroupOffsetsResponseData.AlterShareGroupOffsetsResponseTopic;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsResponseData;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsResponseData.DeleteShareGroupOffsetsResponseTopic;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData.DescribeShareGroupOffsetsRequestGroup;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData.DescribeShareGroupOffsetsRequestTopic;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsResponseData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsResponseData.DescribeShareGroupOffsetsResponseGroup;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsResponseData.DescribeShareGroupOffsetsResponsePartition;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsResponseData.DescribeShareGroupOffsetsResponseTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * Lets Kafka's tools describe, reset and delete the progress of a share group. A partition's start
 * offset is its first unfinished record, and its lag is the number of unfinished records.
 */
record ShareOffsetApis(ShareGroups groups, QueueCalls queues, GroupConfigs configs) {

  private static final int UNKNOWN = -1;

  void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, this::describe);
    apis.add(ApiKeys.ALTER_SHARE_GROUP_OFFSETS, 0, 0, this::alter);
    apis.add(ApiKeys.DELETE_SHARE_GROUP_OFFSETS, 0, 0, this::delete);
  }

  private @Nullable TopicEntry topic(String name) {
    return queues.broker().metadata().state().topic(name);
  }

  /** Describes one group at a time, because each asks the leaders of all its partitions. */
  private CompletableFuture<DescribeShareGroupOffsetsResponseData> describe(
      KafkaRequest<DescribeShareGroupOffsetsRequestData> request) {
    Set<String> seen = new HashSet<>();
    return Futures.oneAtATime(
            request.data().groups().stream().filter(group -> seen.add(group.groupId())).toList(),
            group ->
                Futures.orError(
                        () -> describeGroup(request.caller(), group),
                        error ->
                            new DescribeShareGroupOffsetsResponseGroup()
                                .setErrorCode(error.error().code())
                                .setErrorMessage(error.message()))
                    .thenApply(result -> result.setGroupId(group.groupId())))
        .thenApply(new DescribeShareGroupOffsetsResponseData()::setGroups);
  }

  private CompletableFuture<DescribeShareGroupOffsetsResponseGroup> describeGroup(
      Caller caller, DescribeShareGroupOffsetsRequestGroup group) {
    groups.admitAnyGroup(caller, Permission.GROUP_DESCRIBE, group.groupId());
    return Futures.oneAtATime(
            group.topics() == null ? allPartitions(caller, group.groupId()) : group.topics(),
            topic -> describeTopic(caller, group.groupId(), topic))
        .thenApply(new DescribeShareGroupOffsetsResponseGroup()::setTopics);
  }

  private CompletableFuture<DescribeShareGroupOffsetsResponseTopic> describeTopic(
      Caller caller, String group, DescribeShareGroupOffsetsRequestTopic topic) {
    String name = topic.topicName();
    var results =
        topic.partitions().stream()
            .distinct()
            .map(index -> describePartition(caller, group, name, index))
            .toList();
    var response = new DescribeShareGroupOffsetsResponseTopic().setTopicName(name);
    response.setTopicId(visibleIdOf(caller, name));
    return inOrder(results).thenApply(response::setPartitions);
  }

  private Uuid visibleIdOf(Caller caller, String name) {
    TopicEntry topic = caller.allows(Permission.TOPIC_DESCRIBE, name) ? topic(name) : null;
    return topic == null ? Uuid.ZERO_UUID : Ids.toKafka(topic.id());
  }

  private List<DescribeShareGroupOffsetsRequestTopic> allPartitions(Caller caller, String group) {
    return queues.ofGroup(group).stream()
        .map(queue -> topic(queue.getTopic()))
        .filter(topic -> topic != null && caller.allows(Permission.TOPIC_DESCRIBE, topic.name()))
        .map(
            topic ->
                new DescribeShareGroupOffsetsRequestTopic()
                    .setTopicName(topic.name())
                    .setPartitions(
                        IntStream.range(0, topic.settings().getPartitions()).boxed().toList()))
        .toList();
  }

  private CompletableFuture<DescribeShareGroupOffsetsResponsePartition> describePartition(
      Caller caller, String group, String topic, int index) {
    var result =
        new DescribeShareGroupOffsetsResponsePartition()
            .setPartitionIndex(index)
            .setStartOffset(UNKNOWN)
            .setLeaderEpoch(UNKNOWN);
    return Futures.orError(
        () -> {
          caller.require(Permission.TOPIC_DESCRIBE, topic);
          QueueInfo queue = queues.find(group, topic);
          if (queue == null || !exists(topic, index)) {
            return completedFuture(result);
          }
          return queues
              .describe(queue, index)
              .thenApply(
                  stats ->
                      result.setStartOffset(stats.getFirstUnfinishedOffset()).setLag(lagOf(stats)));
        },
        error -> result.setErrorCode(error.error().code()).setErrorMessage(error.message()));
  }

  private boolean exists(String name, int index) {
    TopicEntry topic = topic(name);
    return topic != null && topic.partition(index) != null;
  }

  private static long lagOf(QueuePartitionStats stats) {
    return stats.getReady()
        + stats.getInFlight()
        + stats.getDelayed()
        + stats.getBlocked()
        + stats.getDead()
        + stats.getUnindexed();
  }

  private CompletableFuture<AlterShareGroupOffsetsResponseData> alter(
      KafkaRequest<AlterShareGroupOffsetsRequestData> request) {
    String group = request.data().groupId();
    var response = new AlterShareGroupOffsetsResponseData();
    return Futures.orError(
        () -> {
          groups.admit(request.caller(), Permission.GROUP_READ, group);
          groups.requireEmpty(group);
          request.caller().audit("reset share group " + group);
          return Futures.oneAtATime(
                  request.data().topics(), topic -> alterTopic(request.caller(), group, topic))
              .thenAccept(topics -> HashTables.fill(response.responses(), topics))
              .thenApply(done -> response);
        },
        error -> response.setErrorCode(error.error().code()).setErrorMessage(error.message()));
  }

  /** As in Kafka, resetting a group that does not exist creates it. */
  private CompletableFuture<AlterShareGroupOffsetsResponseTopic> alterTopic(
      Caller caller, String group, AlterShareGroupOffsetsRequestTopic topic) {
    String name = topic.topicName();
    CompletableFuture<Void> created =
        completedFuture(name)
            .thenCompose(
                same -> {
                  QueueCalls.requireConsumer(caller, group, name);
                  if (topic(name) == null) {
                    throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
                  }
                  return queues.ensureExists(
                      caller, group, name, configs.settingsOf(group).queue());
                });
    List<CompletableFuture<AlterShareGroupOffsetsResponsePartition>> results = new ArrayList<>();
    for (var partition : topic.partitions()) {
      var result = new AlterShareGroupOffsetsResponsePartition();
      result.setPartitionIndex(partition.partitionIndex());
      var applied = created.thenCompose(done -> reset(group, name, partition));
      results.add(
          Futures.orError(
              () -> applied.thenApply(done -> result),
              error -> result.setErrorCode(error.error().code()).setErrorMessage(error.message())));
    }
    var response = new AlterShareGroupOffsetsResponseTopic().setTopicName(name);
    response.setTopicId(visibleIdOf(caller, name));
    return inOrder(results).thenApply(response::setPartitions);
  }

  private CompletableFuture<?> reset(
      String group, String topic, AlterShareGroupOffsetsRequestPartition partition) {
    QueueInfo queue = queues.find(group, topic);
    if (queue == null || !exists(topic, partition.partitionIndex())) {
      throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
    }
    return queues.reset(queue, partition.partitionIndex(), partition.startOffset());
  }

  /** Deleting the offsets of a topic deletes the group's queue on it. */
  private CompletableFuture<DeleteShareGroupOffsetsResponseData> delete(
      KafkaRequest<DeleteShareGroupOffsetsRequestData> request) {
    String group = request.data().groupId();
    var response = new DeleteShareGroupOffsetsResponseData();
    return Futures.orError(
        () -> {
          groups.admit(request.caller(), Permission.GROUP_DELETE, group);
          groups.requireEmpty(group);
          if (queues.ofGroup(group).isEmpty()) {
            throw Errors.GROUP_ID_NOT_FOUND.exception("Group " + group + " not found.");
          }
          return Futures.oneAtATime(
                  request.data().topics(),
                  topic -> deleteTopic(request.caller(), group, topic.topicName()))
              .thenApply(response::setResponses);
        },
        error -> response.setErrorCode(error.error().code()).setErrorMessage(error.message()));
  }

  private CompletableFuture<DeleteShareGroupOffsetsResponseTopic> deleteTopic(
      Caller caller, String group, String topic) {
    var result =
        new DeleteShareGroupOffsetsResponseTopic()
            .setTopicName(topic)
            .setTopicId(visibleIdOf(caller, topic));
    return Futures.orError(
        () -> {
          caller.require(Permission.TOPIC_READ, topic);
          QueueInfo queue = queues.find(group, topic);
          if (queue == null) {
            throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception(
                "There is no offset information to delete.");
          }
          if (hasNativeSettings(queue.getSettings())) {
            throw Errors.INVALID_REQUEST.exception(
                "Deleting the offsets would delete queue %s with settings such as its key order or backoff. Reset the offsets, or delete the group"
                    .formatted(queue.getName()));
          }
          return queues.delete(caller, queue.getName()).thenApply(done -> result);
        },
        error -> result.setErrorCode(error.error().code()).setErrorMessage(error.message()));
  }

  /**
   * Returns whether a queue has settings that Kafka's group configs cannot express. In Kafka, a
   * group keeps its configs when its offsets are deleted. Here the next consumer would create the
   * queue again without these settings, and would run the jobs of an ordered queue out of order.
   */
  private static boolean hasNativeSettings(QueueSettings settings) {
    return settings.getOrdered()
        || settings.getInitialBackoffMillis() > 0
        || settings.getTtlMillis() > 0
        || settings.getDeadLetterExpired()
        || settings.getDedupWindowMillis() > 0
        || settings.getFiltersCount() > 0;
  }
}
