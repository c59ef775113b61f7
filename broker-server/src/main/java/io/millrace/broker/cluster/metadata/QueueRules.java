package io.millrace.broker.cluster.metadata;

import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.QueueInfo;

/** How queues relate to topics and groups. The checks throw {@link CommandRejectedException}. */
public final class QueueRules {

  private QueueRules() {}

  public static String deadLetterTopic(QueueInfo queue) {
    return DeadLetterNames.topic(queue.getTopic(), queue.getName());
  }

  /** Returns an existing queue. */
  public static QueueInfo require(MetadataState state, String name) {
    QueueInfo queue = state.queues().get(name);
    if (queue == null) {
      checkNotConsumerGroup(state, name);
      throw new CommandRejectedException(
          ErrorCode.UNKNOWN_QUEUE, "there is no queue %s; see `queue list`", name);
    }
    return queue;
  }

  /** The checks that are repeated when the command is applied. They must never change. */
  public static void checkConflicts(MetadataState state, String name, String topic) {
    QueueInfo existing = state.queues().get(name);
    if (existing != null) {
      throw new CommandRejectedException(
          ErrorCode.QUEUE_EXISTS, "queue %s already exists on topic %s", name, existing.getTopic());
    }
    checkNotConsumerGroup(state, name);
    if (state.topic(topic) == null) {
      throw CommandRejectedException.unknownTopic(topic);
    }
    checkNotCompacted(state.topic(topic), name);
  }

  static void checkNotCompacted(TopicEntry topic, String queue) {
    if (topic.settings().getEverCompacted()) {
      throw new CommandRejectedException(
          ErrorCode.INVALID_SETTING,
          "compaction of topic %s would remove records that queue %s needs; use separate topics",
          topic.name(),
          queue);
    }
  }

  private static void checkNotConsumerGroup(MetadataState state, String name) {
    if (state.groups().containsKey(name)) {
      throw new CommandRejectedException(
          ErrorCode.WRONG_GROUP_TYPE,
          "%s is a consumer group, not a queue; use another name",
          name);
    }
  }
}
