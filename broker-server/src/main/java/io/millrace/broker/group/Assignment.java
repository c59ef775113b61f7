package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.MemberEntry;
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
 * @param hash a hash of both lists, to detect changes
 */
record Assignment(List<AssignedPartition> assigned, List<AssignedPartition> pending, long hash) {

  /** The 64-bit FNV-1a offset basis. */
  private static final long HASH_START = 0xcbf29ce484222325L;

  private static final long HASH_PRIME = 0x100000001b3L;

  /**
   * Splits a member's target assignment into assigned and pending partitions.
   *
   * @param free tests that no other member may still own a partition
   */
  static Assignment of(
      ConsumerGroupEntry entry,
      MemberEntry member,
      ClusterTopics topics,
      Predicate<GroupPartition> free) {
    List<AssignedPartition> assigned = new ArrayList<>();
    List<AssignedPartition> pending = new ArrayList<>();
    long hash = HASH_START;
    for (Map.Entry<GroupPartition, Long> each : member.target().entrySet()) {
      GroupPartition partition = each.getKey();
      ClusterTopics.Topic topic = topics.get(partition.topicId());
      if (topic == null) {
        continue;
      }
      AssignedPartition assignedPartition =
          AssignedPartition.newBuilder()
              .setTopicId(GroupPartition.bytes(partition.topicId()))
              .setTopic(topic.name())
              .setPartition(partition.partition())
              .setClaimEpoch(each.getValue())
              .setFromStart(entry.startsAtBeginning(partition))
              .build();
      boolean available = free.test(partition);
      (available ? assigned : pending).add(assignedPartition);
      hash = mix(hash, partition.topicId().getMostSignificantBits());
      hash = mix(hash, partition.topicId().getLeastSignificantBits());
      hash =
          mix(
              hash,
              ((long) partition.partition() << 2)
                  | (assignedPartition.getFromStart() ? 2 : 0)
                  | (available ? 1 : 0));
      hash = mix(hash, each.getValue());
    }
    return new Assignment(assigned, pending, hash);
  }

  private static long mix(long hash, long value) {
    long mixed = hash;
    for (int shift = 0; shift < Long.SIZE; shift += Byte.SIZE) {
      mixed = (mixed ^ ((value >>> shift) & 0xff)) * HASH_PRIME;
    }
    return mixed;
  }
}
