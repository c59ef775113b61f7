package io.millrace.queue.state;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.limit.Limit;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueNames;
import io.millrace.protocol.message.QueueChanges;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.queue.message.AlterQueue;
import io.millrace.queue.message.DefinitionsImage;
import io.millrace.queue.message.QueueCommand;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The definitions of all queues, which are this module's part of the cluster metadata. The state of
 * a queue is stored in its partitions. The checks throw {@link RejectedException}.
 */
public record Queues(SortedMap<String, QueueInfo> byName) implements MetadataPart {

  public static final Queues NONE = new Queues(new TreeMap<>());

  static final Limit COUNT = new Limit("queues", 1000, "Delete unused queues");
  static final Limit REPLICAS =
      new Limit(
          "replicas on a broker, counted once for each queue on their topic",
          BrokerConfig.MAX_PARTITIONS,
          "Delete queues, or use topics with fewer partitions");
  static final Limit DEFINITION_BYTES =
      new Limit("bytes of queue definitions", 2 << 20, "Delete queues or their filters");

  public Queues {
    byName = Collections.unmodifiableSortedMap(byName);
  }

  public static Queues of(MetadataState state) {
    return state.parts().get(Queues.class);
  }

  public static List<QueueInfo> ofTopic(MetadataState state, UUID topicId) {
    ByteString id = Uuids.toBytes(topicId);
    return of(state).byName.values().stream().filter(each -> each.getTopicId().equals(id)).toList();
  }

  /** Returns the queues of a group, sorted by name. See {@link QueueNames}. */
  public Stream<QueueInfo> ofGroup(String group) {
    String prefix = QueueNames.of(group, "");
    return Stream.concat(
            Stream.ofNullable(byName.get(group)),
            byName.subMap(prefix, prefix + Character.MAX_VALUE).values().stream())
        .filter(queue -> QueueNames.groupOf(queue.getName()).equals(group));
  }

  /** Returns a group's queue on a topic, or null. */
  public @Nullable QueueInfo find(String group, String topic) {
    QueueInfo queue = byName.getOrDefault(QueueNames.of(group, topic), byName.get(group));
    return queue != null
            && queue.getTopic().equals(topic)
            && QueueNames.groupOf(queue.getName()).equals(group)
        ? queue
        : null;
  }

  /** Returns an existing queue. */
  public static QueueInfo require(MetadataState state, String name) {
    QueueInfo queue = of(state).byName.get(name);
    if (queue == null) {
      checkNotConsumerGroup(state, name);
      throw new RejectedException(
          ErrorCode.UNKNOWN_QUEUE, "there is no queue %s; see `queue list`", name);
    }
    return queue;
  }

  public static String deadLetterTopic(QueueInfo queue) {
    return DeadLetterNames.topic(queue.getTopic(), queue.getName());
  }

  public static MetadataCommand createCommand(QueueInfo queue) {
    return MetadataCommands.ofPart(QueueCommand.newBuilder().setCreateQueue(queue).build());
  }

  /** Holds only the changes, so that two concurrent commands do not undo each other. */
  public static MetadataCommand alterCommand(QueueInfo queue, QueueChanges changes) {
    var alter =
        AlterQueue.newBuilder().setName(queue.getName()).setId(queue.getId()).setChanges(changes);
    return MetadataCommands.ofPart(QueueCommand.newBuilder().setAlterQueue(alter).build());
  }

  public static MetadataCommand deleteCommand(QueueInfo queue) {
    return MetadataCommands.ofPart(QueueCommand.newBuilder().setDeleteQueue(queue.getId()).build());
  }

  @Override
  public Descriptor commandType() {
    return QueueCommand.getDescriptor();
  }

  @Override
  public Queues apply(MetadataCommand command, MetadataState next, MetadataResult.Builder result) {
    if (command.hasDeleteTopic() || command.getImportImage().getReplacedCount() > 0) {
      return without(queue -> next.topic(queue.getTopic()) == null);
    }
    if (command.hasAlterTopic()) {
      TopicEntry topic = next.topic(command.getAlterTopic().getName());
      ofTopic(next, requireNonNull(topic).id())
          .forEach(queue -> checkNotCompacted(topic, queue.getName()));
      return this;
    }
    if (command.hasImportImage()) {
      return withRestored(command.getImportImage().getImage(), next);
    }
    QueueCommand own = MetadataCommands.toPart(command, QueueCommand.parser());
    return switch (own.getCommandCase()) {
      case CREATE_QUEUE -> create(own.getCreateQueue(), next, result);
      case ALTER_QUEUE -> alter(own.getAlterQueue());
      case DELETE_QUEUE -> without(queue -> queue.getId() == own.getDeleteQueue());
      case COMMAND_NOT_SET -> this;
    };
  }

  private Queues create(QueueInfo definition, MetadataState next, MetadataResult.Builder result) {
    checkConflicts(next, definition.getName(), definition.getTopic());
    TopicEntry topic = next.topic(definition.getTopic());
    QueueInfo queue =
        definition.toBuilder()
            .setId(next.index())
            .setTopicId(Uuids.toBytes(requireNonNull(topic).id()))
            .setInitialPartitions(topic.settings().getPartitions())
            .build();
    result.setPartResult(queue.toByteString());
    return with(List.of(queue));
  }

  private Queues withRestored(MetadataImage image, MetadataState next) {
    List<QueueInfo> restored =
        MetadataCommands.toPart(image, DefinitionsImage.parser()).getQueuesList();
    restored.forEach(queue -> checkConflicts(next, queue.getName(), queue.getTopic()));
    return with(restored);
  }

  private Queues alter(AlterQueue alter) {
    QueueInfo queue = byName.get(alter.getName());
    if (queue == null || queue.getId() != alter.getId()) {
      throw new RejectedException(ErrorCode.UNKNOWN_QUEUE, "queue %s was deleted", alter.getName());
    }
    QueueSettings old = queue.getSettings();
    QueueSettings settings = QueueDefinitions.changed(old, alter.getChanges());
    boolean sameSelection =
        settings.getFiltersList().equals(old.getFiltersList())
            && settings.getDedupWindowMillis() == old.getDedupWindowMillis()
            && settings.getOrdered() == old.getOrdered()
            && settings.getBlockKeyOnFailure() == old.getBlockKeyOnFailure();
    long version = queue.getSelectionVersion() + (sameSelection ? 0 : 1);
    var altered = queue.toBuilder().setSettings(settings).setSelectionVersion(version);
    return with(List.of(altered.build()));
  }

  private Queues with(List<QueueInfo> changed) {
    SortedMap<String, QueueInfo> queues = new TreeMap<>(byName);
    changed.forEach(queue -> queues.put(queue.getName(), queue));
    return new Queues(queues);
  }

  /**
   * Returns the queue in the result of a {@link #createCommand}, or an empty one after an error.
   */
  public static QueueInfo created(MetadataResult result) {
    try {
      return QueueInfo.parseFrom(result.getPartResult());
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("the metadata leader sent a malformed result", e);
    }
  }

  private Queues without(Predicate<QueueInfo> deleted) {
    SortedMap<String, QueueInfo> queues = new TreeMap<>(byName);
    queues.values().removeIf(deleted);
    return new Queues(queues);
  }

  /** The checks that are repeated when the command is applied. They must never change. */
  static void checkConflicts(MetadataState state, String name, String topic) {
    String group = QueueNames.groupOf(name);
    QueueInfo existing = of(state).byName.getOrDefault(name, of(state).find(group, topic));
    if (existing != null) {
      throw new RejectedException(
          ErrorCode.QUEUE_EXISTS,
          "queue %s already exists on topic %s",
          existing.getName(),
          existing.getTopic());
    }
    checkNotConsumerGroup(state, group);
    checkNotConsumerGroup(state, name);
    if (state.topic(topic) == null) {
      throw RejectedException.unknownTopic(topic);
    }
    checkNotCompacted(requireNonNull(state.topic(topic)), name);
  }

  private static void checkNotCompacted(TopicEntry topic, String queue) {
    if (topic.settings().getEverCompacted()) {
      throw new RejectedException(
          ErrorCode.INVALID_SETTING,
          "compaction of topic %s would remove records that queue %s needs; use separate topics",
          topic.name(),
          queue);
    }
  }

  private static void checkNotConsumerGroup(MetadataState state, String name) {
    if (state.groups().containsKey(name)) {
      throw new RejectedException(
          ErrorCode.WRONG_GROUP_TYPE,
          "%s is a consumer group, not a queue; use another name",
          name);
    }
  }

  @Override
  public DefinitionsImage toImage() {
    return DefinitionsImage.newBuilder().addAllQueues(byName.values()).build();
  }

  @Override
  public Queues restore(ByteString fields) throws InvalidProtocolBufferException {
    return NONE.with(DefinitionsImage.parseFrom(fields).getQueuesList());
  }

  @Override
  public boolean isLimited(MetadataCommand command) {
    QueueCommand own = MetadataCommands.toPart(command, QueueCommand.parser());
    return own.hasCreateQueue() || own.getAlterQueue().getChanges().hasFiltersOf();
  }

  @Override
  public Map<Limit, Long> usage() {
    long bytes = byName.values().stream().mapToLong(QueueInfo::getSerializedSize).sum();
    return Map.of(COUNT, (long) byName.size(), DEFINITION_BYTES, bytes);
  }

  @Override
  public Map<Limit, List<TopicEntry>> replicaUsage(MetadataState state) {
    return Map.of(
        REPLICAS, byName.values().stream().map(queue -> state.topic(queue.getTopic())).toList());
  }

  @Override
  public Optional<Group> group(String name) {
    return Optional.ofNullable(byName.get(name))
        .map(queue -> new Group("queue", queue.getTopic()))
        .or(
            () ->
                ofGroup(name).findFirst().map(queue -> new Group("share group", queue.getTopic())));
  }
}
