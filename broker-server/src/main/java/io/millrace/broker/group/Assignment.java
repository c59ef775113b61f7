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
 * What a member is told.
 *
 * @param assigned what it shall hold
 * @param pending what it will hold when another member has released it
 * @param hash of both lists
 */
record Assignment(List<AssignedPartition> assigned, List<AssignedPartition> pending, long hash) {

  /** Of FNV-1a, 64 bits. */
  private static final long HASH_START = 0xcbf29ce484222325L;

  private static final long HASH_PRIME = 0x100000001b3L;

  /**
   * @param free no other member may hold the partition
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
