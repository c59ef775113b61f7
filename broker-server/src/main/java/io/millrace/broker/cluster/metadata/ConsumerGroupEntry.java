package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.metadata.group.GroupStateImage;
import io.millrace.broker.cluster.metadata.group.GroupTopicImage;
import io.millrace.broker.cluster.metadata.group.MemberImage;
import io.millrace.broker.cluster.metadata.group.SubscriptionImage;
import io.millrace.broker.cluster.metadata.group.UpdateGroup;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;

/**
 * One group at one index of the metadata log: members and what each shall hold.
 *
 * @param epoch of the entry that made it so
 * @param members by id
 * @param topics that the group was subscribed to, with the number of partitions that each had when
 *     that began
 * @param subscriptions of the members, each once; of the last ones when there are none now
 */
public record ConsumerGroupEntry(
    String name,
    long epoch,
    String assignor,
    NavigableMap<String, MemberEntry> members,
    NavigableMap<UUID, Integer> topics,
    List<Subscription> subscriptions) {

  public ConsumerGroupEntry {
    members = Collections.unmodifiableNavigableMap(members);
    topics = Collections.unmodifiableNavigableMap(topics);
    subscriptions = List.copyOf(subscriptions);
  }

  /** The member with a static id, or null. */
  public MemberEntry byInstance(String instance) {
    if (!instance.isEmpty()) {
      for (MemberEntry member : members.values()) {
        if (member.instance().equals(instance)) {
          return member;
        }
      }
    }
    return null;
  }

  /** True if somebody was subscribed to a topic of this name, whether it existed or not. */
  public boolean covers(String topic) {
    return subscriptions.stream().anyMatch(subscription -> subscription.covers(topic));
  }

  /** True when the partition appeared after the group had subscribed to its topic. */
  public boolean startsAtBeginning(GroupPartition partition) {
    return partition.partition() >= topics.getOrDefault(partition.topicId(), Integer.MAX_VALUE);
  }

  /**
   * Applies an entry of the metadata log.
   *
   * @param current null = the group is not known
   * @return null when another entry came in between: nothing changes
   */
  public static ConsumerGroupEntry apply(
      ConsumerGroupEntry current, long index, UpdateGroup command) {
    if (command.getExpectedEpoch() != (current == null ? 0 : current.epoch())) {
      return null;
    }
    long epoch = Math.max(index, command.getMinEpoch());
    GroupStateImage image =
        GroupStateImage.newBuilder()
            .setGroup(command.getGroup())
            .setEpoch(epoch)
            .setAssignor(command.getAssignor())
            .addAllMembers(command.getMembersList())
            .addAllTopics(command.getTopicsList())
            .addAllSubscriptions(command.getSubscriptionsList())
            .build();
    ConsumerGroupEntry entry = of(image);
    NavigableMap<String, MemberEntry> members = new TreeMap<>();
    entry.members.forEach(
        (id, member) -> {
          NavigableMap<GroupPartition, Long> target = new TreeMap<>(member.target());
          target.replaceAll((partition, given) -> given == 0 ? epoch : given);
          members.put(id, member.with(target, member.releasing()));
        });
    return new ConsumerGroupEntry(
        entry.name, epoch, entry.assignor, members, entry.topics, entry.subscriptions);
  }

  /** The command that would make a group so, with this entry's epochs. */
  public UpdateGroup.Builder toCommand() {
    GroupStateImage image = toImage();
    return UpdateGroup.newBuilder()
        .setGroup(name)
        .setAssignor(assignor)
        .addAllMembers(image.getMembersList())
        .addAllTopics(image.getTopicsList())
        .addAllSubscriptions(image.getSubscriptionsList());
  }

  /** Equal entries have equal bytes. */
  public GroupStateImage toImage() {
    GroupStateImage.Builder image =
        GroupStateImage.newBuilder().setGroup(name).setEpoch(epoch).setAssignor(assignor);
    members.values().forEach(member -> image.addMembers(member.toImage()));
    topics.forEach(
        (id, partitions) ->
            image.addTopics(
                GroupTopicImage.newBuilder()
                    .setTopicId(GroupPartition.bytes(id))
                    .setPartitions(partitions)));
    subscriptions.forEach(subscription -> image.addSubscriptions(subscription.toImage()));
    return image.build();
  }

  /**
   * @throws IllegalArgumentException if the image is not readable
   */
  public static ConsumerGroupEntry of(GroupStateImage image) {
    NavigableMap<String, MemberEntry> members = new TreeMap<>();
    for (MemberImage member : image.getMembersList()) {
      members.put(member.getMember(), MemberEntry.of(member));
    }
    NavigableMap<UUID, Integer> topics = new TreeMap<>();
    for (GroupTopicImage topic : image.getTopicsList()) {
      UUID id = GroupPartition.topicId(topic.getTopicId());
      if (id == null) {
        throw new IllegalArgumentException("topic of group " + image.getGroup() + " has no id");
      }
      topics.put(id, topic.getPartitions());
    }
    List<SubscriptionImage> subscriptions = image.getSubscriptionsList();
    return new ConsumerGroupEntry(
        image.getGroup(),
        image.getEpoch(),
        image.getAssignor(),
        members,
        topics,
        subscriptions.stream().map(Subscription::of).toList());
  }
}
