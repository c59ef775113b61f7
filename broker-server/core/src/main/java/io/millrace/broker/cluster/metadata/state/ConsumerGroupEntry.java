package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.cluster.metadata.message.GroupStateImage;
import io.millrace.broker.cluster.metadata.message.GroupTopicImage;
import io.millrace.broker.cluster.metadata.message.MemberImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.message.UsedPartitionsImage;
import io.millrace.broker.common.Uuids;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The replicated state of a consumer group: its members and their target assignments.
 *
 * @param epoch the group epoch, normally the index of the last update in the metadata log
 * @param members the members by id
 * @param topics every topic that the group has subscribed to, with its partition count at that time
 * @param subscriptions the members' distinct subscriptions; an empty group keeps its last ones
 * @param classic the membership if Kafka clients were the last to use the group, otherwise null
 * @param owner the user whose quota the group counts against, or empty
 * @param timeMillis the cluster time of the last update, or 0 if it is unknown. An empty group has
 *     had no members since then.
 * @param used the partitions that may have an offset
 */
public record ConsumerGroupEntry(
    String name,
    long epoch,
    String assignor,
    NavigableMap<String, MemberEntry> members,
    NavigableMap<UUID, Integer> topics,
    List<Subscription> subscriptions,
    @Nullable ClassicGroupImage classic,
    String owner,
    long timeMillis,
    UsedPartitions used) {

  public ConsumerGroupEntry {
    members = Collections.unmodifiableNavigableMap(members);
    topics = Collections.unmodifiableNavigableMap(topics);
    subscriptions = List.copyOf(subscriptions);
  }

  /**
   * Returns whether the {@link #members} are Kafka clients, or were the last to leave (KIP-848).
   */
  public boolean usesConsumerProtocol() {
    return classic != null && classic.getConsumerProtocol();
  }

  /** Returns the ids of the members that use Kafka's classic protocol. */
  public List<String> kafkaMembers() {
    return classic == null
        ? List.of()
        : classic.getMembersList().stream().map(ClassicMemberImage::getMember).toList();
  }

  /** Returns whether the group has members under any protocol. */
  public boolean hasMembers() {
    return !members.isEmpty() || (classic != null && classic.getMembersCount() > 0);
  }

  /** Returns the static member with this instance id, or null. */
  public @Nullable MemberEntry byInstance(String instance) {
    if (!instance.isEmpty()) {
      for (MemberEntry member : members.values()) {
        if (member.instance().equals(instance)) {
          return member;
        }
      }
    }
    return null;
  }

  /** Returns whether any subscription matches the topic name. */
  public boolean covers(String topic) {
    return subscriptions.stream().anyMatch(subscription -> subscription.covers(topic));
  }

  /** Returns whether the partition was created after the group subscribed to its topic. */
  public boolean startsAtBeginning(PartitionKey partition) {
    return partition.partition() >= topics.getOrDefault(partition.topicId(), Integer.MAX_VALUE);
  }

  /**
   * Returns whether the group is expected to read a partition in which it has no offset. A native
   * group keeps its subscriptions while it is stopped. Any other is known only by its offsets, and
   * is expected to read the rest of their topics.
   */
  public boolean willStartIn(TopicEntry topic, int partition) {
    return (classic == null && covers(topic.name()))
        || (used.topics().contains(topic.id())
            && !used.mayContain(new PartitionKey(topic.id(), partition)));
  }

  /**
   * Applies an update from the metadata log.
   *
   * @param current the current state, or null for a new group
   * @return the new state, or null if the update expected another epoch
   */
  public static @Nullable ConsumerGroupEntry apply(
      @Nullable ConsumerGroupEntry current, long index, UpdateGroup command) {
    if (command.getExpectedEpoch() != (current == null ? 0 : current.epoch())) {
      return null;
    }
    long epoch = Math.max(index, command.getMinEpoch());
    NavigableMap<String, MemberEntry> members = new TreeMap<>();
    for (MemberImage image : command.getMembersList()) {
      MemberEntry member = MemberEntry.of(image);
      NavigableMap<PartitionKey, Long> target = new TreeMap<>(member.target());
      target.replaceAll((partition, given) -> given == 0 ? epoch : given);
      members.put(member.id(), member.with(target, member.releasing()));
    }
    return new ConsumerGroupEntry(
        command.getGroup(),
        epoch,
        command.getAssignor(),
        members,
        topicsOf(command.getGroup(), command.getTopicsList()),
        command.getSubscriptionsList().stream().map(Subscription::of).toList(),
        command.hasClassic() ? command.getClassic() : null,
        command.getOwner(),
        command.getTimeMillis(),
        usedAfter(current, command, members.values()));
  }

  /**
   * A native member's first claim stores an offset. A Kafka client stores none until it commits.
   */
  private static UsedPartitions usedAfter(
      @Nullable ConsumerGroupEntry current, UpdateGroup command, Collection<MemberEntry> members) {
    if (!command.hasUsed()) {
      return usedIn(command.getClassic());
    }
    UsedPartitions used =
        (current == null ? UsedPartitions.NONE : current.used)
            .plus(UsedPartitions.of(command.getUsed()));
    var assigned = members.stream().flatMap(member -> member.target().keySet().stream());
    return command.hasClassic() ? used : used.plus(UsedPartitions.of(assigned.toList()));
  }

  /** Reads the list of a data directory in which only the groups of Kafka clients had one. */
  private static UsedPartitions usedIn(ClassicGroupImage classic) {
    return classic.hasUsed() ? UsedPartitions.of(classic.getUsed()) : UsedPartitions.UNKNOWN;
  }

  public ConsumerGroupEntry withUsed(UsedPartitions list) {
    return new ConsumerGroupEntry(
        name, epoch, assignor, members, topics, subscriptions, classic, owner, timeMillis, list);
  }

  /** Returns the update that produces this state of a native group. */
  public UpdateGroup.Builder toCommand() {
    GroupStateImage image = toImage();
    return UpdateGroup.newBuilder()
        .setUsed(UsedPartitionsImage.getDefaultInstance())
        .setGroup(name)
        .setAssignor(assignor)
        .setOwner(owner)
        .addAllMembers(image.getMembersList())
        .addAllTopics(image.getTopicsList())
        .addAllSubscriptions(image.getSubscriptionsList());
  }

  /** Returns the checkpoint form. Equal states serialize to equal bytes. */
  public GroupStateImage toImage() {
    GroupStateImage.Builder image =
        GroupStateImage.newBuilder()
            .setGroup(name)
            .setEpoch(epoch)
            .setAssignor(assignor)
            .setOwner(owner)
            .setTimeMillis(timeMillis);
    members.values().forEach(member -> image.addMembers(member.toImage()));
    topics.forEach(
        (id, partitions) ->
            image.addTopics(
                GroupTopicImage.newBuilder()
                    .setTopicId(Uuids.toBytes(id))
                    .setPartitions(partitions)));
    subscriptions.forEach(subscription -> image.addSubscriptions(subscription.toImage()));
    if (classic != null) {
      image.setClassic(classic);
    }
    if (used.isKnown()) {
      image.setUsed(used.toImage());
    }
    return image.build();
  }

  /** Restores a group from its image, or throws {@link IllegalArgumentException}. */
  public static ConsumerGroupEntry of(GroupStateImage image) {
    NavigableMap<String, MemberEntry> members = new TreeMap<>();
    for (MemberImage member : image.getMembersList()) {
      members.put(member.getMember(), MemberEntry.of(member));
    }
    return new ConsumerGroupEntry(
        image.getGroup(),
        image.getEpoch(),
        image.getAssignor(),
        members,
        topicsOf(image.getGroup(), image.getTopicsList()),
        image.getSubscriptionsList().stream().map(Subscription::of).toList(),
        image.hasClassic() ? image.getClassic() : null,
        image.getOwner(),
        image.getTimeMillis(),
        image.hasUsed() ? UsedPartitions.of(image.getUsed()) : usedIn(image.getClassic()));
  }

  private static NavigableMap<UUID, Integer> topicsOf(String group, List<GroupTopicImage> images) {
    NavigableMap<UUID, Integer> topics = new TreeMap<>();
    for (GroupTopicImage topic : images) {
      UUID id = Uuids.orNull(topic.getTopicId());
      if (id == null) {
        throw new IllegalArgumentException("Group " + group + " has an invalid topic id");
      }
      topics.put(id, topic.getPartitions());
    }
    return topics;
  }
}
