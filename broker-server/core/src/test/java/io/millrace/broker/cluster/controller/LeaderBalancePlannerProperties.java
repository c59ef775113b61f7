package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner.Candidate;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner.Move;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.protocol.topic.Racks;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.stream.IntStream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

class LeaderBalancePlannerProperties {

  private static RaftGroupId key(int partition) {
    return new RaftGroupId(new UUID(7, 1), partition);
  }

  private static Candidate led(int partition, int leader, Integer... replicas) {
    return new Candidate(key(partition), leader, replicas[0], List.of(replicas));
  }

  private static Map<Integer, Integer> counts(List<Candidate> partitions) {
    Map<Integer, Integer> counts = new HashMap<>();
    partitions.forEach(p -> counts.merge(p.leader(), 1, Integer::sum));
    return counts;
  }

  private static long squares(List<Candidate> partitions) {
    return counts(partitions).values().stream().mapToLong(c -> (long) c * c).sum();
  }

  private static long preferred(List<Candidate> partitions) {
    return partitions.stream().filter(p -> p.leader() == p.preferred()).count();
  }

  /** Generates placed partitions with random leaders. */
  private static List<Candidate> elected(int brokers, int replicas, int partitions, Random random) {
    List<List<Integer>> placed =
        Placement.place(
            partitions,
            replicas,
            IntStream.rangeClosed(1, brokers).boxed().toList(),
            List.of(),
            new Placement.Load(Racks.NONE));
    List<Candidate> led = new ArrayList<>();
    for (int p = 0; p < partitions; p++) {
      List<Integer> brokersOf = placed.get(p);
      led.add(
          new Candidate(
              key(p), brokersOf.get(random.nextInt(replicas)), brokersOf.get(0), brokersOf));
    }
    return led;
  }

  private static void apply(List<Candidate> partitions, Move move) {
    partitions.replaceAll(
        p ->
            p.key().equals(move.key())
                ? new Candidate(p.key(), move.to(), p.preferred(), p.targets())
                : p);
  }

  @Property(tries = 500)
  void balancingTerminates(
      @ForAll @IntRange(min = 3, max = 7) int brokers,
      @ForAll @IntRange(min = 1, max = 60) int partitions,
      @ForAll long seed) {
    List<Candidate> led = elected(brokers, 3, partitions, new Random(seed));
    int moves = 0;
    for (Optional<Move> next = LeaderBalancePlanner.decide(led); next.isPresent(); ) {
      Move move = next.get();
      Candidate before =
          led.stream().filter(p -> p.key().equals(move.key())).findFirst().orElseThrow();
      assertThat(before.leader()).isEqualTo(move.from());
      assertThat(before.targets()).contains(move.to());
      assertThat(move.to()).isNotEqualTo(move.from());
      long squares = squares(led);
      long preferred = preferred(led);
      apply(led, move);
      assertThat(squares(led) < squares || (squares(led) == squares && preferred(led) > preferred))
          .isTrue();
      assertThat(++moves).isLessThan(1000);
      next = LeaderBalancePlanner.decide(led);
    }
  }

  @Property(tries = 300)
  void onThreeBrokersLeadersEndUpWithinOne(
      @ForAll @IntRange(min = 1, max = 60) int partitions, @ForAll long seed) {
    List<Candidate> led = elected(3, 3, partitions, new Random(seed));
    for (Optional<Move> next = LeaderBalancePlanner.decide(led); next.isPresent(); ) {
      apply(led, next.get());
      next = LeaderBalancePlanner.decide(led);
    }
    int maximum =
        IntStream.rangeClosed(1, 3).map(b -> counts(led).getOrDefault(b, 0)).max().getAsInt();
    int minimum =
        IntStream.rangeClosed(1, 3).map(b -> counts(led).getOrDefault(b, 0)).min().getAsInt();
    assertThat(maximum - minimum).isLessThanOrEqualTo(1);
  }

  @Example
  void theMostUnevenPairGoesFirst() {
    List<Candidate> led =
        List.of(led(0, 1, 2, 1, 3), led(1, 1, 1, 2, 3), led(2, 1, 3, 2, 1), led(3, 2, 2, 1, 3));
    assertThat(LeaderBalancePlanner.decide(led)).contains(new Move(key(2), 1, 3));
  }

  @Example
  void returnsLeadershipToThePreferredBroker() {
    assertThat(LeaderBalancePlanner.decide(List.of(led(0, 1, 2, 1, 3))))
        .contains(new Move(key(0), 1, 2));
    assertThat(LeaderBalancePlanner.decide(List.of(led(0, 2, 2, 1, 3)))).isEmpty();
    // A swap would make counts uneven in between.
    assertThat(LeaderBalancePlanner.decide(List.of(led(0, 1, 2, 1, 3), led(1, 2, 1, 2, 3))))
        .isEmpty();
  }

  @Example
  void countsUnmovableLeaders() {
    Candidate fixed = new Candidate(key(0), 1, 1, List.of());
    assertThat(LeaderBalancePlanner.decide(List.of(fixed))).isEmpty();
    assertThat(LeaderBalancePlanner.decide(List.of(fixed, led(1, 1, 1, 2, 3))))
        .contains(new Move(key(1), 1, 2));
  }

  @Example
  void nothingToDoWithoutLeaders() {
    assertThat(LeaderBalancePlanner.decide(List.of())).isEmpty();
    assertThat(LeaderBalancePlanner.decide(List.of(led(0, 1, 1)))).isEmpty();
  }
}
