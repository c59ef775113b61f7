package io.millrace.broker.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.protocol.topic.Racks;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Assume;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.From;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class PlacementProperties {

  private static List<Integer> brokers(int count) {
    return IntStream.rangeClosed(1, count).boxed().toList();
  }

  private static int spread(List<Integer> brokers, IntUnaryOperator count) {
    return brokers.stream().mapToInt(b -> count.applyAsInt(b)).max().orElse(0)
        - brokers.stream().mapToInt(b -> count.applyAsInt(b)).min().orElse(0);
  }

  @Provide
  Arbitrary<Integer> replicas() {
    return Arbitraries.of(1, 3, 5);
  }

  @Property(tries = 500)
  void topicsOfOneReplicaCountAreSpreadEvenly(
      @ForAll @IntRange(min = 1, max = 12) int brokerCount,
      @ForAll("replicas") int replicas,
      @ForAll @Size(max = 20) List<@IntRange(min = 1, max = 30) Integer> topics) {
    Assume.that(replicas <= brokerCount);
    List<Integer> brokers = brokers(brokerCount);
    Placement.Load load = new Placement.Load(Racks.NONE);
    for (int partitions : topics) {
      for (List<Integer> placed : Placement.place(partitions, replicas, brokers, List.of(), load)) {
        assertThat(placed).hasSize(replicas);
        assertThat(new HashSet<>(placed)).hasSize(replicas);
        assertThat(brokers).containsAll(placed);
      }
      assertThat(spread(brokers, load::replicas)).isLessThanOrEqualTo(1);
      assertThat(spread(brokers, load::leaders)).isLessThanOrEqualTo(1);
    }
  }

  @Property(tries = 500)
  void topicsOfMixedReplicaCountsStayNearlyEven(
      @ForAll @IntRange(min = 5, max = 12) int brokerCount,
      @ForAll @Size(max = 60) List<@From("replicas") Integer> partitions) {
    List<Integer> brokers = brokers(brokerCount);
    Placement.Load load = new Placement.Load(Racks.NONE);
    for (int replicas : partitions) {
      Placement.place(1, replicas, brokers, List.of(), load);
      assertThat(spread(brokers, load::replicas)).isLessThanOrEqualTo(3);
      assertThat(spread(brokers, load::leaders)).isLessThanOrEqualTo(2);
    }
  }

  @Property(tries = 200)
  void theSameLoadGivesTheSamePlacement(
      @ForAll @IntRange(min = 5, max = 9) int brokerCount,
      @ForAll @Size(max = 10) List<@From("replicas") Integer> before) {
    Placement.Load one = new Placement.Load(Racks.NONE);
    Placement.Load two = new Placement.Load(Racks.NONE);
    before.forEach(replicas -> Placement.place(2, replicas, brokers(brokerCount), List.of(), one));
    before.forEach(replicas -> Placement.place(2, replicas, brokers(brokerCount), List.of(), two));
    assertThat(Placement.place(7, 3, brokers(brokerCount), List.of(), one))
        .isEqualTo(Placement.place(7, 3, brokers(brokerCount), List.of(), two));
  }

  @Example
  void twelvePartitionsOnThreeBrokersHaveFourLeadersEach() {
    Placement.Load load = new Placement.Load(Racks.NONE);
    Placement.place(12, 3, brokers(3), List.of(), load);
    assertThat(brokers(3)).allSatisfy(b -> assertThat(load.leaders(b)).isEqualTo(4));
    assertThat(brokers(3)).allSatisfy(b -> assertThat(load.replicas(b)).isEqualTo(12));
  }

  @Example
  void aNewBrokerGetsTheNextPartitions() {
    Placement.Load load = new Placement.Load(Racks.NONE);
    Placement.place(30, 3, brokers(3), List.of(), load);
    List<List<Integer>> placed = Placement.place(10, 3, brokers(4), List.of(), load);
    assertThat(placed).allSatisfy(replicas -> assertThat(replicas.get(0)).isEqualTo(4));
  }

  @Example
  void rejectsTooFewBrokers() {
    assertThatThrownBy(
            () -> Placement.place(1, 3, brokers(2), List.of(), new Placement.Load(Racks.NONE)))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessage("cannot place 3 replicas on 2 available and 0 unavailable brokers");
  }

  @Property
  void resizingKeepsTheExistingReplicasAndThePreferredLeaders(
      @ForAll @IntRange(min = 5, max = 8) int brokers,
      @ForAll @IntRange(min = 1, max = 40) int partitions,
      @ForAll @IntRange(max = 2) int from,
      @ForAll @IntRange(max = 2) int to) {
    List<Integer> ids = IntStream.rangeClosed(1, brokers).boxed().toList();
    Placement.Load load = new Placement.Load(Racks.NONE);
    for (List<Integer> before : Placement.place(partitions, 2 * from + 1, ids, List.of(), load)) {
      List<Integer> after = Placement.resize(before, before.get(0), 2 * to + 1, ids, load);

      assertThat(after).hasSize(2 * to + 1).doesNotHaveDuplicates().startsWith(before.get(0));
      assertThat(from < to ? after : before).containsAll(from < to ? before : after);
    }
    assertThat(ids.stream().mapToInt(load::replicas).sum()).isEqualTo(partitions * (2 * to + 1));
  }

  @Example
  void shrinkingKeepsTheLeaderAndDropsUnavailableBrokersFirst() {
    List<Integer> five = List.of(1, 2, 3, 4, 5);
    // The preferred leader may be running with an empty disk.
    assertThat(Placement.resize(five, 4, 1, five, new Placement.Load(Racks.NONE)))
        .containsExactly(4);
    assertThat(Placement.resize(five, 4, 3, List.of(2, 4, 5), new Placement.Load(Racks.NONE)))
        .containsExactly(2, 4, 5);
  }

  @Example
  void resizeSpreadsOverRacks() {
    var racks = new Racks(Map.of(1, "a", 2, "a", 3, "b", 4, "b", 5, "c"));
    List<Integer> all = List.of(1, 2, 3, 4, 5);
    assertThat(Placement.resize(List.of(1), 1, 3, all, new Placement.Load(racks)))
        .containsExactly(1, 3, 5);
    assertThat(Placement.resize(List.of(1, 5, 2, 3, 4), 1, 3, all, new Placement.Load(racks)))
        .containsExactly(1, 5, 4);
  }
}
