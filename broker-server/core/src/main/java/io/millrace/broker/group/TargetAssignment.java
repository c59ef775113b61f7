package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.Subscription;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.limit.Quota;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Computes a consumer group's next target assignment and claim epochs.
 *
 * <p>A partition that stays with its member keeps its claim epoch, so processing continues without
 * a new claim. Other partitions get the new group epoch, written as 0 until the entry is applied.
 */
final class TargetAssignment {

  private static final long EPOCH_OF_THE_ENTRY = 0;

  /**
   * The input of the computation.
   *
   * @param current the committed state, or null for a new group
   * @param members the new membership
   * @param successors maps the old member id of a restarted static member to its new one
   * @param ownedPartitions the possibly owned partitions and claim epochs, by member
   * @param rejected the fence epochs of rejected claims, by member
   */
  record Input(
      String name,
      @Nullable ConsumerGroupEntry current,
      Collection<MemberEntry> members,
      Map<String, String> successors,
      Map<String, Map<PartitionKey, Long>> ownedPartitions,
      Map<String, Map<PartitionKey, Long>> rejected,
      ClusterTopics topics) {}

  private TargetAssignment() {}

  static ConsumerGroupEntry of(Input input) {
    Assignor assignor = assignor(input);
    Map<PartitionKey, String> owners = new HashMap<>();
    if (input.current != null) {
      for (MemberEntry member : input.current.members().values()) {
        String owner = input.successors.getOrDefault(member.id(), member.id());
        member.target().keySet().forEach(partition -> owners.put(partition, owner));
      }
    }
    Map<String, NavigableSet<PartitionKey>> assignment =
        assignor.assign(new Assignor.Input(input.members, input.topics, owners));
    NavigableMap<String, MemberEntry> members = new TreeMap<>();
    for (MemberEntry member : input.members) {
      NavigableMap<PartitionKey, Long> target = new TreeMap<>();
      for (PartitionKey partition : requireNonNull(assignment.get(member.id()))) {
        target.put(partition, epoch(input, member.id(), partition));
      }
      NavigableMap<PartitionKey, Long> releasing =
          new TreeMap<>(input.ownedPartitions.getOrDefault(member.id(), Map.of()));
      releasing.keySet().removeAll(target.keySet());
      members.put(member.id(), member.with(target, releasing));
    }
    return new ConsumerGroupEntry(
        input.name,
        EPOCH_OF_THE_ENTRY,
        assignor.wireName(),
        members,
        topics(input),
        subscriptions(input),
        null,
        Quota.ANONYMOUS,
        0,
        input.current == null ? UsedPartitions.NONE : input.current.used());
  }

  private static long epoch(Input input, String member, PartitionKey partition) {
    MemberEntry before = input.current == null ? null : input.current.members().get(member);
    Long given = before == null ? null : before.target().get(partition);
    if (given == null) {
      return EPOCH_OF_THE_ENTRY;
    }
    Long fence = input.rejected.getOrDefault(member, Map.of()).get(partition);
    return fence != null && fence >= given ? EPOCH_OF_THE_ENTRY : given;
  }

  /** Returns the assignor that most members prefer. Sticky wins a tie. */
  private static Assignor assignor(Input input) {
    Map<Assignor, Integer> votes = new EnumMap<>(Assignor.class);
    input.members.forEach(
        member -> votes.merge(Assignor.named(member.assignor()), 1, Integer::sum));
    Assignor best = Assignor.STICKY;
    for (Map.Entry<Assignor, Integer> vote : votes.entrySet()) {
      if (vote.getValue() > votes.getOrDefault(best, 0)) {
        best = vote.getKey();
      }
    }
    return best;
  }

  /**
   * Returns the partition count of each topic at subscription time. A topic that was created later
   * has the count 0, so all of its partitions are consumed from the beginning.
   */
  private static NavigableMap<UUID, Integer> topics(Input input) {
    NavigableMap<UUID, Integer> topics = new TreeMap<>();
    for (ClusterTopics.Topic topic : input.topics.all()) {
      Integer known = input.current == null ? null : input.current.topics().get(topic.id());
      if (known != null) {
        topics.put(topic.id(), known);
      } else if (input.current != null && input.current.covers(topic.name())) {
        topics.put(topic.id(), 0);
      } else if (input.members.stream().anyMatch(m -> m.subscription().covers(topic.name()))) {
        topics.put(topic.id(), topic.partitions());
      }
    }
    return topics;
  }

  private static List<Subscription> subscriptions(Input input) {
    if (input.members.isEmpty()) {
      return input.current == null ? List.of() : input.current.subscriptions();
    }
    return input.members.stream()
        .sorted(Comparator.comparing(MemberEntry::id))
        .map(MemberEntry::subscription)
        .distinct()
        .toList();
  }

  /**
   * Returns whether the next state needs a log entry. It does if the states differ in more than the
   * partitions that are being released. A group that does not exist needs none until it has
   * members.
   */
  static boolean differs(@Nullable ConsumerGroupEntry current, ConsumerGroupEntry next) {
    if (current == null) {
      return !next.members().isEmpty();
    }
    return !current.assignor().equals(next.assignor())
        || !current.topics().equals(next.topics())
        || !current.subscriptions().equals(next.subscriptions())
        || !withoutReleasing(current).equals(withoutReleasing(next));
  }

  private static Map<String, MemberEntry> withoutReleasing(ConsumerGroupEntry entry) {
    Map<String, MemberEntry> members = new HashMap<>();
    for (MemberEntry member : entry.members().values()) {
      members.put(member.id(), member.with(new TreeMap<>(member.target()), new TreeMap<>()));
    }
    return members;
  }
}
