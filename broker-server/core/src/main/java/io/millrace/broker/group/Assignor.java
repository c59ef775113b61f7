package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Deterministic strategies for assigning partitions to members. */
enum Assignor {
  /**
   * Like {@link #UNIFORM}, but partition n of all topics with the same subscribers has one owner,
   * so that a member can join those topics by key.
   */
  STICKY,
  /** Gives each member a consecutive range of each topic, in member order. */
  RANGE,
  /** Balances the counts and moves as few partitions as possible (see KIP-54). */
  UNIFORM;

  /** Returns the assignor with this name, or null. The empty name selects the default. */
  static @Nullable Assignor named(String name) {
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
   * The input of an assignment.
   *
   * @param current the current owner of each partition, which may be a departed member
   */
  record Input(
      Collection<MemberEntry> members, ClusterTopics topics, Map<PartitionKey, String> current) {}

  /** Returns the partitions of each member, by member id. */
  Map<String, NavigableSet<PartitionKey>> assign(Input input) {
    Builder builder = new Builder(input);
    switch (this) {
      case STICKY -> builder.assignBundles(builder.equalNumbers(), input.current());
      case RANGE -> builder.assignRanges();
      case UNIFORM -> builder.assignBundles(builder.singlePartitions(), input.current());
    }
    return builder.assignment;
  }

  /** A <i>bundle</i> is a list of partitions with the same subscribers that get one owner. */
  private static final class Builder {
    final Map<String, NavigableSet<PartitionKey>> assignment = new TreeMap<>();

    /** The members that subscribe to each topic, in member order. */
    private final Map<UUID, List<String>> subscribers = new HashMap<>();

    private final List<PartitionKey> partitions = new ArrayList<>();
    private final Map<PartitionKey, String> owners = new HashMap<>();
    private final Map<PartitionKey, List<PartitionKey>> bundleOf = new HashMap<>();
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
            partitions.add(new PartitionKey(topic.id(), p));
          }
        }
      }
    }

    private NavigableSet<PartitionKey> partitionsOf(String member) {
      return requireNonNull(assignment.get(member));
    }

    private int load(String member) {
      return partitionsOf(member).size();
    }

    /** Only partitions with at least one subscriber are assigned. */
    private List<String> subscribersOf(PartitionKey partition) {
      return requireNonNull(subscribers.get(partition.topicId()));
    }

    private void assign(PartitionKey partition, String member) {
      String before = owners.put(partition, member);
      if (before != null) {
        partitionsOf(before).remove(partition);
      }
      partitionsOf(member).add(partition);
    }

    List<List<PartitionKey>> singlePartitions() {
      return partitions.stream().map(List::of).toList();
    }

    /** Bundles the partitions that have the same number and the same subscribers. */
    List<List<PartitionKey>> equalNumbers() {
      Map<List<String>, List<List<PartitionKey>>> bySubscribers = new LinkedHashMap<>();
      for (ClusterTopics.Topic topic : topics) {
        List<String> members = subscribers.get(topic.id());
        if (members == null) {
          continue;
        }
        var byNumber = bySubscribers.computeIfAbsent(members, key -> new ArrayList<>());
        for (int p = 0; p < topic.partitions(); p++) {
          if (p == byNumber.size()) {
            byNumber.add(new ArrayList<>());
          }
          byNumber.get(p).add(new PartitionKey(topic.id(), p));
        }
      }
      return bySubscribers.values().stream().flatMap(List::stream).toList();
    }

    void assignBundles(List<List<PartitionKey>> bundles, Map<PartitionKey, String> current) {
      for (List<PartitionKey> bundle : bundles) {
        bundle.forEach(partition -> bundleOf.put(partition, bundle));
        keep(bundle, current);
      }
      for (List<PartitionKey> bundle : bundles) {
        if (!owners.containsKey(bundle.get(0))) {
          assignAll(bundle, leastLoadedSubscriber(bundle.get(0)));
        }
      }
      balance();
    }

    /** Gives a bundle to the subscriber that owns most of it, if any subscriber owns a part. */
    private void keep(List<PartitionKey> bundle, Map<PartitionKey, String> current) {
      Map<String, Integer> owned = new TreeMap<>();
      for (PartitionKey partition : bundle) {
        String owner = current.get(partition);
        if (owner != null && subscribersOf(partition).contains(owner)) {
          owned.merge(owner, 1, Integer::sum);
        }
      }
      if (!owned.isEmpty()) {
        assignAll(bundle, Collections.max(owned.entrySet(), Map.Entry.comparingByValue()).getKey());
      }
    }

    private void assignAll(List<PartitionKey> bundle, String member) {
      bundle.forEach(partition -> assign(partition, member));
    }

    private String leastLoadedSubscriber(PartitionKey partition) {
      return Collections.min(subscribersOf(partition), Comparator.comparingInt(this::load));
    }

    /**
     * Moves bundles from the most loaded to the least loaded members. Each move lowers the sum of
     * squared partition counts, so the loop terminates. Members with equal subscriptions then
     * differ by at most one bundle.
     */
    private void balance() {
      boolean moved = true;
      while (moved) {
        List<String> byLoadDescending = new ArrayList<>(assignment.keySet());
        byLoadDescending.sort(Comparator.comparingInt(this::load).reversed().thenComparing(m -> m));
        moved = byLoadDescending.stream().anyMatch(this::moveOneBundle);
      }
    }

    /** Moves the donor's last bundle whose move improves the balance, if there is one. */
    private boolean moveOneBundle(String donor) {
      for (PartitionKey partition : partitionsOf(donor).descendingSet()) {
        String recipient = leastLoadedSubscriber(partition);
        List<PartitionKey> bundle = requireNonNull(bundleOf.get(partition));
        if (load(donor) - load(recipient) > bundle.size()) {
          assignAll(bundle, recipient);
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
            assign(new PartitionKey(topic.id(), next++), members.get(i));
          }
        }
      }
    }
  }
}
