package io.millrace.broker.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.Subscription;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class AssignorProperties {

  private static ClusterTopics topics(List<Integer> partitions) {
    List<ClusterTopics.Topic> topics = new ArrayList<>();
    for (int i = 0; i < partitions.size(); i++) {
      topics.add(new ClusterTopics.Topic(new UUID(0, i + 1), "t" + i, partitions.get(i)));
    }
    return ClusterTopics.of(topics);
  }

  private static MemberEntry member(String id, List<String> wanted) {
    return member(id, new Subscription(wanted, List.of(), List.of()));
  }

  private static MemberEntry member(String id, Subscription subscription) {
    return new MemberEntry(
        id, "", "", 1000, 0, "sticky", subscription, new TreeMap<>(), new TreeMap<>());
  }

  /** Each member's subscription is a bit set of topics. */
  @Provide
  Arbitrary<List<Integer>> wishes() {
    return Arbitraries.integers().between(0, 7).list().ofMinSize(1).ofMaxSize(8);
  }

  @Provide
  Arbitrary<Assignor> sticky() {
    return Arbitraries.of(Assignor.STICKY, Assignor.UNIFORM);
  }

  private static List<MemberEntry> members(List<Integer> wishes) {
    List<MemberEntry> members = new ArrayList<>();
    for (int i = 0; i < wishes.size(); i++) {
      List<String> wanted = new ArrayList<>();
      for (int topic = 0; topic < 3; topic++) {
        if ((wishes.get(i) >> topic & 1) != 0) {
          wanted.add("t" + topic);
        }
      }
      members.add(member("m" + i, wanted));
    }
    return members;
  }

  private static Map<PartitionKey, String> owners(Map<String, NavigableSet<PartitionKey>> given) {
    Map<PartitionKey, String> owners = new HashMap<>();
    given.forEach(
        (member, partitions) ->
            partitions.forEach(partition -> assertThat(owners.put(partition, member)).isNull()));
    return owners;
  }

  @Property
  void assignsEachPartitionToOneSubscriber(
      @ForAll Assignor assignor,
      @ForAll("wishes") List<Integer> wishes,
      @ForAll List<@IntRange(min = 1, max = 9) Integer> partitions) {
    ClusterTopics topics = topics(partitions.subList(0, Math.min(3, partitions.size())));
    List<MemberEntry> members = members(wishes);
    Map<PartitionKey, String> owners =
        owners(assignor.assign(new Assignor.Input(members, topics, Map.of())));
    int wanted = 0;
    for (ClusterTopics.Topic topic : topics.all()) {
      boolean anybody = members.stream().anyMatch(m -> m.subscription().covers(topic.name()));
      wanted += anybody ? topic.partitions() : 0;
    }
    assertThat(owners).hasSize(wanted);
    owners.forEach(
        (partition, owner) ->
            assertThat(
                    members
                        .get(Integer.parseInt(owner.substring(1)))
                        .subscription()
                        .covers(topics.get(partition.topicId()).name()))
                .isTrue());
  }

  @Property
  void stickyBalancesWithMinimalMoves(
      @ForAll("sticky") Assignor assignor,
      @ForAll @IntRange(min = 1, max = 3) int topicCount,
      @ForAll @IntRange(min = 1, max = 40) int partitions,
      @ForAll @IntRange(min = 1, max = 8) int before,
      @ForAll @IntRange(min = 1, max = 8) int after) {
    ClusterTopics topics = topics(Collections.nCopies(topicCount, partitions));
    List<MemberEntry> old = new ArrayList<>();
    for (int i = 0; i < before; i++) {
      old.add(member("m" + i, List.of("t0", "t1", "t2")));
    }
    Map<PartitionKey, String> current =
        owners(assignor.assign(new Assignor.Input(old, topics, Map.of())));
    List<MemberEntry> now = new ArrayList<>();
    for (int i = 0; i < after; i++) {
      now.add(member("m" + i, List.of("t0", "t1", "t2")));
    }
    Map<String, NavigableSet<PartitionKey>> given =
        assignor.assign(new Assignor.Input(now, topics, current));
    int minimum = given.values().stream().mapToInt(NavigableSet::size).min().orElseThrow();
    int maximum = given.values().stream().mapToInt(NavigableSet::size).max().orElseThrow();
    assertThat(maximum - minimum).isLessThanOrEqualTo(assignor == Assignor.STICKY ? topicCount : 1);
    Map<PartitionKey, String> owners = owners(given);
    long moved =
        owners.entrySet().stream()
            .filter(e -> !e.getValue().equals(current.get(e.getKey())))
            .count();
    // Only the partitions of departed members and the shares of new members may move.
    long must = 0;
    if (after <= before) {
      must =
          current.values().stream().filter(o -> Integer.parseInt(o.substring(1)) >= after).count();
    } else {
      for (int i = before; i < after; i++) {
        must += given.get("m" + i).size();
      }
    }
    assertThat(moved).isEqualTo(must);
  }

  @Property
  void stickyBalancesEqualSubscriptions(
      @ForAll("sticky") Assignor assignor,
      @ForAll("wishes") List<Integer> wishes,
      @ForAll List<@IntRange(min = 0, max = 9) Integer> owned) {
    ClusterTopics topics = topics(List.of(5, 3, 7));
    List<MemberEntry> members = members(wishes);
    Map<PartitionKey, String> current = new HashMap<>();
    int n = 0;
    for (ClusterTopics.Topic topic : topics.all()) {
      for (int p = 0; p < topic.partitions() && n < owned.size(); p++) {
        current.put(new PartitionKey(topic.id(), p), "m" + owned.get(n++));
      }
    }
    Map<String, NavigableSet<PartitionKey>> given =
        assignor.assign(new Assignor.Input(members, topics, current));
    for (MemberEntry one : members) {
      for (MemberEntry other : members) {
        if (one.subscription().equals(other.subscription())) {
          int bundle = assignor == Assignor.STICKY ? one.subscription().topics().size() : 1;
          assertThat(given.get(one.id()).size() - given.get(other.id()).size())
              .isBetween(-bundle, bundle);
        }
      }
    }
    Map<String, NavigableSet<PartitionKey>> again =
        assignor.assign(new Assignor.Input(members, topics, owners(given)));
    assertThat(again).isEqualTo(given);
  }

  @Property
  void stickyKeepsTopicsWithTheSameSubscribersTogether(
      @ForAll Assignor previous,
      @ForAll("wishes") List<Integer> before,
      @ForAll("wishes") List<Integer> after,
      @ForAll @Size(3) List<@IntRange(min = 1, max = 9) Integer> partitions) {
    ClusterTopics topics = topics(partitions);
    var current = owners(previous.assign(new Assignor.Input(members(before), topics, Map.of())));
    List<MemberEntry> members = members(after);
    Map<List<?>, String> ownerOfNumber = new HashMap<>();
    owners(Assignor.STICKY.assign(new Assignor.Input(members, topics, current)))
        .forEach(
            (partition, owner) -> {
              String topic = topics.get(partition.topicId()).name();
              var subscribers = members.stream().filter(m -> m.subscription().covers(topic));
              List<?> key = List.of(subscribers.toList(), partition.partition());
              assertThat(ownerOfNumber.computeIfAbsent(key, k -> owner)).isEqualTo(owner);
            });
  }

  @Property
  void stickyLeavesNoMemberIdleWhileAnotherHasTwoNumbers(
      @ForAll @IntRange(min = 1, max = 12) int members,
      @ForAll @Size(3) List<@IntRange(min = 1, max = 9) Integer> partitions) {
    ClusterTopics topics = topics(partitions);
    Map<PartitionKey, String> owners = Map.of();
    for (int joined = 1; joined <= members; joined++) {
      var input = new Assignor.Input(members(Collections.nCopies(joined, 7)), topics, owners);
      owners = owners(Assignor.STICKY.assign(input));
      assertThat(new TreeSet<>(owners.values()))
          .hasSize(Math.min(joined, Collections.max(partitions)));
    }
  }

  @Property
  void topicThatIsCreatedOrGrowsToTheSizeOfAnotherMovesAtMostOneNumber(
      @ForAll @IntRange(min = 1, max = 8) int members,
      @ForAll @IntRange(min = 1, max = 20) int partitions,
      @ForAll boolean grows) {
    List<MemberEntry> all = new ArrayList<>();
    for (int i = 0; i < members; i++) {
      all.add(member("m" + i, new Subscription(List.of(), List.of("t*"), List.of())));
    }
    ClusterTopics small = topics(grows ? List.of(partitions, 1) : List.of(partitions));
    var before = owners(Assignor.STICKY.assign(new Assignor.Input(all, small, Map.of())));
    ClusterTopics large = topics(List.of(partitions, partitions));
    var after = owners(Assignor.STICKY.assign(new Assignor.Input(all, large, before)));
    // The owner of number 0 had one more partition than numbers, so it may receive a number.
    assertThat(before.keySet())
        .filteredOn(partition -> !before.get(partition).equals(after.get(partition)))
        .hasSizeLessThanOrEqualTo(grows ? 1 : 0);
  }

  @Example
  void rangeColocatesEqualPartitionNumbers() {
    Map<String, NavigableSet<PartitionKey>> given =
        Assignor.RANGE.assign(
            new Assignor.Input(members(List.of(3, 3, 3)), topics(List.of(4, 4)), Map.of()));
    assertThat(given.get("m0"))
        .isEqualTo(
            new TreeSet<>(
                List.of(
                    new PartitionKey(new UUID(0, 1), 0),
                    new PartitionKey(new UUID(0, 1), 1),
                    new PartitionKey(new UUID(0, 2), 0),
                    new PartitionKey(new UUID(0, 2), 1))));
    assertThat(given.get("m2"))
        .containsExactly(new PartitionKey(new UUID(0, 1), 3), new PartitionKey(new UUID(0, 2), 3));
  }

  @Example
  void patternsMatchWholeNamesInBoundedTime() {
    assertThat(Subscription.matches("orders-*", "orders-eu")).isTrue();
    assertThat(Subscription.matches("orders-*", "my-orders-eu")).isFalse();
    assertThat(Subscription.matches("o?d*s", "orders")).isTrue();
    assertThat(Subscription.matches("*", "")).isTrue();
    assertThat(Subscription.matches("", "a")).isFalse();
    assertThat(Subscription.matches("*a*a*a*a*a*a*a*a*a*b", "a".repeat(249))).isFalse();
  }
}
