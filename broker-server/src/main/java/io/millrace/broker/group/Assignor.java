package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.MemberEntry;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;

/** Decides which member shall hold which partition. Pure: equal inputs give equal results. */
enum Assignor {
  /** Even counts, and as few partitions as possible move. */
  STICKY,
  /** Per topic, consecutive partitions to the members in the order of their ids. */
  RANGE,
  /** Even counts, without regard to who holds what now. */
  UNIFORM;

  /** Null when there is none of this name; the empty name is the default. */
  static Assignor named(String name) {
    return switch (name) {
      case "", "sticky" -> STICKY;
      case "range" -> RANGE;
      case "uniform" -> UNIFORM;
      default -> null;
    };
  }

  String wireName() {
    return name().toLowerCase(Locale.ROOT);
  }

  /**
   * What the assignment is made from.
   *
   * @param members in any order
   * @param current who the partitions belong to now; to members that are gone too
   */
  record Input(
      Collection<MemberEntry> members, ClusterTopics topics, Map<GroupPartition, String> current) {}

  /** Partitions of every member, by member id. */
  Map<String, NavigableSet<GroupPartition>> assign(Input input) {
    Builder builder = new Builder(input);
    switch (this) {
      case STICKY -> {
        builder.keep(input.current());
        builder.assignRemaining();
        builder.balance();
      }
      case RANGE -> builder.assignRanges();
      case UNIFORM -> builder.assignRemaining();
    }
    return builder.assignment;
  }

  private static final class Builder {
    final Map<String, NavigableSet<GroupPartition>> assignment = new TreeMap<>();

    /** Members that want a topic, in their order. */
    private final Map<UUID, List<String>> subscribers = new HashMap<>();

    private final List<GroupPartition> partitions = new ArrayList<>();
    private final Map<GroupPartition, String> owners = new HashMap<>();
    private final Collection<ClusterTopics.Topic> topics;

    Builder(Input input) {
      List<MemberEntry> inOrder = new ArrayList<>(input.members());
      inOrder.sort(Comparator.comparing(MemberEntry::orderKey).thenComparing(MemberEntry::id));
      inOrder.forEach(member -> assignment.put(member.id(), new TreeSet<>()));
      topics = input.topics().all();
      for (ClusterTopics.Topic topic : topics) {
        List<String> subscribed = new ArrayList<>();
        for (MemberEntry member : inOrder) {
          if (member.subscription().covers(topic.name())) {
            subscribed.add(member.id());
          }
        }
        if (!subscribed.isEmpty()) {
          subscribers.put(topic.id(), subscribed);
          for (int p = 0; p < topic.partitions(); p++) {
            partitions.add(new GroupPartition(topic.id(), p));
          }
        }
      }
    }

    private void assign(GroupPartition partition, String member) {
      String before = owners.put(partition, member);
      if (before != null) {
        assignment.get(before).remove(partition);
      }
      assignment.get(member).add(partition);
    }

    void keep(Map<GroupPartition, String> current) {
      for (GroupPartition partition : partitions) {
        String owner = current.get(partition);
        if (owner != null && subscribers.get(partition.topicId()).contains(owner)) {
          assign(partition, owner);
        }
      }
    }

    void assignRemaining() {
      for (GroupPartition partition : partitions) {
        if (!owners.containsKey(partition)) {
          assign(partition, leastLoadedSubscriber(partition));
        }
      }
    }

    private String leastLoadedSubscriber(GroupPartition partition) {
      String best = null;
      for (String member : subscribers.get(partition.topicId())) {
        if (best == null || assignment.get(member).size() < assignment.get(best).size()) {
          best = member;
        }
      }
      return best;
    }

    /**
     * Moves one partition after the other from whoever has most to whoever has fewest. Each move
     * lowers the sum of squared counts, so it ends; where it ends, no two members that want the
     * same topics differ by more than one.
     */
    void balance() {
      boolean moved = true;
      while (moved) {
        List<String> byLoadDescending = new ArrayList<>(assignment.keySet());
        byLoadDescending.sort(
            Comparator.comparingInt((String m) -> assignment.get(m).size())
                .reversed()
                .thenComparing(m -> m));
        moved = byLoadDescending.stream().anyMatch(this::moveOnePartition);
      }
    }

    /** The last one that can go goes: whoever keeps few keeps the beginning of what it had. */
    private boolean moveOnePartition(String donor) {
      for (GroupPartition partition : assignment.get(donor).descendingSet()) {
        String recipient = leastLoadedSubscriber(partition);
        if (assignment.get(donor).size() - assignment.get(recipient).size() >= 2) {
          assign(partition, recipient);
          return true;
        }
      }
      return false;
    }

    void assignRanges() {
      for (ClusterTopics.Topic topic : topics) {
        List<String> members = subscribers.get(topic.id());
        if (members == null) {
          continue;
        }
        int each = topic.partitions() / members.size();
        int more = topic.partitions() % members.size();
        int next = 0;
        for (int i = 0; i < members.size(); i++) {
          int count = each + (i < more ? 1 : 0);
          for (int n = 0; n < count; n++) {
            assign(new GroupPartition(topic.id(), next++), members.get(i));
          }
        }
      }
    }
  }
}
