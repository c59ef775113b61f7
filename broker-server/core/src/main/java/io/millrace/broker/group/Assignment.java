package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Uuids;
import io.millrace.protocol.message.AssignedPartition;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * The assignment that is sent to a member.
 *
 * @param assigned the partitions that the member may claim now
 * @param pending the partitions that another member must release first
 */
record Assignment(List<AssignedPartition> assigned, List<AssignedPartition> pending) {

  /**
   * Splits a member's target assignment into assigned and pending partitions.
   *
   * @param free tests that no other member may still own a partition
   */
  static Assignment of(
      ConsumerGroupEntry entry,
      MemberEntry member,
      ClusterTopics topics,
      Predicate<PartitionKey> free) {
    List<AssignedPartition> assigned = new ArrayList<>();
    List<AssignedPartition> pending = new ArrayList<>();

    for (Map.Entry<PartitionKey, Long> each : member.target().entrySet()) {
      PartitionKey partition = each.getKey();
      ClusterTopics.Topic topic = topics.get(partition.topicId());
      if (topic == null) {
        continue;
      }
      AssignedPartition assignedPartition =
          AssignedPartition.newBuilder()
              .setTopicId(Uuids.toBytes(partition.topicId()))
              .setTopic(topic.name())
              .setPartition(partition.partition())
              .setClaimEpoch(each.getValue())
              .setFromStart(entry.startsAtBeginning(partition))
              .build();
      boolean available = free.test(partition);
      (available ? assigned : pending).add(assignedPartition);
    }
    return new Assignment(assigned, pending);
  }
}
