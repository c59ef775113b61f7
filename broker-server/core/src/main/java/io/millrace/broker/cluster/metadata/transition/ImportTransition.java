package io.millrace.broker.cluster.metadata.transition;

import io.millrace.broker.cluster.message.ImportImage;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.ReplacedTopic;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.message.GroupStateImage;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MetadataImages;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.MetadataState.Draft;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;

/**
 * Adds the topics and consumer groups of a backup to the metadata. See {@code
 * docs/inside/backup.md}.
 */
final class ImportTransition {

  private ImportTransition() {}

  static void apply(MetadataState state, Draft draft, ImportImage command) {
    MetadataImage image = command.getImage();
    // Claim epochs and transaction numbers are indexes, and must not go backwards.
    long skipped = Math.max(0, image.getIndex() - draft.index) + command.getReservedIndexes();
    draft.index += skipped;
    draft.skipped += skipped;
    draft.nextProducerId = Math.max(draft.nextProducerId, image.getNextProducerId());
    command.getReplacedList().forEach(replaced -> deleteUnused(state, draft, replaced));
    for (TopicImage topic : image.getTopicsList()) {
      addTopic(
          state, draft, MetadataImages.of(topic.toBuilder().setCreatedIndex(draft.index).build()));
    }
    for (GroupStateImage group : image.getGroupsList()) {
      addGroup(draft, ConsumerGroupEntry.of(group.toBuilder().setEpoch(draft.index).build()));
      if (command.getRestartConsumers()) {
        draft.groups.computeIfPresent(
            group.getGroup(), (name, entry) -> withoutClassicMembers(entry, draft.index));
      }
    }
  }

  /** Deletes a topic, unless a producer has had its seal lifted since it was found unused. */
  private static void deleteUnused(MetadataState state, Draft draft, ReplacedTopic replaced) {
    TopicEntry topic = state.topic(Uuids.of(replaced.getId()));
    if (topic == null) {
      return;
    }
    if (topic.nextSeal() != replaced.getCheckedSeal() || topic.pendingPartitions() > 0) {
      throw new RejectedException(
          ErrorCode.TOPIC_EXISTS, "topic %s is being written to", topic.name());
    }
    MetadataTransitions.delete(state, draft, topic);
  }

  /**
   * Makes the members of Kafka's classic protocol rejoin and read the restored offsets. They know a
   * topic only by its name, so they would otherwise keep their positions in its predecessor, and
   * commit them. All other members notice the new topic id.
   */
  private static ConsumerGroupEntry withoutClassicMembers(ConsumerGroupEntry group, long index) {
    if (group.kafkaMembers().isEmpty() || group.usesConsumerProtocol()) {
      return group;
    }
    var image = group.toImage().toBuilder().setEpoch(Math.max(index, group.epoch() + 1));
    image.getClassicBuilder().clearMembers().clearLeader().clearProtocol();
    return ConsumerGroupEntry.of(image.build());
  }

  private static void addTopic(MetadataState state, Draft draft, TopicEntry topic) {
    TopicEntry existing = draft.topics.get(topic.name());
    if (existing != null) {
      throw existing.alreadyExists();
    }
    for (PartitionEntry partition : topic.partitions()) {
      for (ReplicaEntry replica : partition.replicas()) {
        if (!state.isRegistered(replica)) {
          throw new RejectedException(
              "broker %d was removed or replaced during the restore; run `restore --cancel`, and restore again",
              replica.broker());
        }
      }
    }
    draft.putTopic(topic);
  }

  /** A group that exists keeps its members, and only learns where it has more offsets. */
  private static void addGroup(Draft draft, ConsumerGroupEntry group) {
    if (draft.parts.group(group.name()).isPresent()) {
      throw new RejectedException(
          ErrorCode.WRONG_GROUP_TYPE,
          "%s is a consumer group in the backup, but a queue in this cluster; delete the queue",
          group.name());
    }
    draft.groups.merge(
        group.name(),
        group,
        (existing, added) -> existing.withUsed(existing.used().plus(added.used())));
  }
}
