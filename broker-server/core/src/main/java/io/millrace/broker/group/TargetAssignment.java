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
 *
 * @param current the committed state, or null for a new group
 * @param members the new membership
 * @param successors maps the old member id of a restarted static member to its new one
 * @param ownedPartitions the possibly owned partitions and claim epochs, by member
 * @param rejected the fence epochs of rejected claims, by member
 * @param kafka whether the members are Kafka clients (KIP-848)
 */
record TargetAssignment(
    String name,
    @Nullable ConsumerGroupEntry current,
    Collection<MemberEntry> members,
    Map<String, String> successors,
    Map<String, Map<PartitionKey, Long>> ownedPartitions,
    Map<String, Map<PartitionKey, Long>> rejected,
    ClusterTopics topics,
    boolean kafka) {

  private static final long EPOCH_OF_THE_ENTRY = 0;

  /** Returns the next state of the group. */
  ConsumerGroupEntry compute() {
    Assignor assignor = assignor();
    Map<PartitionKey, String> owners = new HashMap<>();
    if (current != null) {
      for (MemberEntry member : current.members().values()) {
        String owner = successors.getOrDefault(member.id(), member.id());
        member.target().keySet().forEach(partition -> owners.put(partition, owner));
      }
    }
    // Kafka's default assignor, uniform, is stored as "sticky". It does not keep topics together.
    Assignor strategy = kafka && assignor == Assignor.STICKY ? Assignor.UNIFORM : assignor;
    Map<String, NavigableSet<PartitionKey>> assignment =
        strategy.assign(new Assignor.Input(members, topics, owners));
    NavigableMap<String, MemberEntry> nextMembers = new TreeMap<>();
    for (MemberEntry member : members) {
      NavigableMap<PartitionKey, Long> target = new TreeMap<>();
      for (PartitionKey partition : requireNonNull(assignment.get(member.id()))) {
        target.put(partition, epoch(member.id(), partition));
      }
      NavigableMap<PartitionKey, Long> releasing =
          new TreeMap<>(ownedPartitions.getOrDefault(member.id(), Map.of()));
      releasing.keySet().removeAll(target.keySet());
      nextMembers.put(member.id(), member.with(target, releasing));
    }
    return new ConsumerGroupEntry(
        name,
        EPOCH_OF_THE_ENTRY,
        assignor.wireName(),
        nextMembers,
        subscribedTopics(),
        subscriptions(),
        null,
        Quota.ANONYMOUS,
        0,
        current == null ? UsedPartitions.NONE : current.used());
  }

  private long epoch(String member, PartitionKey partition) {
    MemberEntry before = current == null ? null : current.members().get(member);
    Long given = before == null ? null : before.target().get(partition);
    if (given == null) {
      return EPOCH_OF_THE_ENTRY;
    }
    Long fence = rejected.getOrDefault(member, Map.of()).get(partition);
    return fence != null && fence >= given ? EPOCH_OF_THE_ENTRY : given;
  }

  /** Returns the assignor that most members prefer. Sticky wins a tie. */
  private Assignor assignor() {
    Map<Assignor, Integer> votes = new EnumMap<>(Assignor.class);
    members.forEach(member -> votes.merge(Assignor.named(member.assignor()), 1, Integer::sum));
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
  private NavigableMap<UUID, Integer> subscribedTopics() {
    NavigableMap<UUID, Integer> counts = new TreeMap<>();
    for (ClusterTopics.Topic topic : topics.all()) {
      Integer known = current == null ? null : current.topics().get(topic.id());
      if (known != null) {
        counts.put(topic.id(), known);
      } else if (current != null && current.covers(topic.name())) {
        counts.put(topic.id(), 0);
      } else if (members.stream().anyMatch(m -> m.subscription().covers(topic.name()))) {
        counts.put(topic.id(), topic.partitions());
      }
    }
    return counts;
  }

  private List<Subscription> subscriptions() {
    if (members.isEmpty()) {
      return current == null ? List.of() : current.subscriptions();
    }
    return members.stream()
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
