package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeMetadata;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

class ReassignmentPlannerProperties {

  private static final UUID ORDERS = new UUID(7, 1);

  private static FakeMetadata cluster(int brokers, int partitions, long seed) {
    FakeMetadata metadata = new FakeMetadata();
    List<Integer> ids = new ArrayList<>();
    for (int id = 1; id <= brokers; id++) {
      metadata.commit(Commands.register(id));
      ids.add(id);
    }
    List<List<Integer>> placed = new ArrayList<>();
    Random random = new Random(seed);
    for (int p = 0; p < partitions; p++) {
      // Start unbalanced, as if brokers had been added.
      List<Integer> some = new ArrayList<>(ids.subList(0, 3 + random.nextInt(brokers - 2)));
      Collections.shuffle(some, random);
      placed.add(some.subList(0, 3));
    }
    metadata.commit(Commands.create("orders", ORDERS, placed));
    return metadata;
  }

  private static Map<Integer, Integer> counts(MetadataState state) {
    Map<Integer, Integer> counts = new HashMap<>();
    state.brokers().stream().filter(b -> !b.draining()).forEach(b -> counts.put(b.id(), 0));
    for (RaftGroupId key : state.raftGroupIds()) {
      state.raftGroup(key).voters().forEach(r -> counts.merge(r.broker(), 1, Integer::sum));
    }
    return counts;
  }

  @Property(tries = 200)
  void balancesAndKeepsTheReplicationFactor(
      @ForAll @IntRange(min = 4, max = 7) int brokers,
      @ForAll @IntRange(min = 1, max = 30) int partitions,
      @ForAll long seed) {
    FakeMetadata metadata = cluster(brokers, partitions, seed);
    Map<RaftGroupId, List<Integer>> plan = ReassignmentPlanner.even(metadata.truth(), List.of());
    plan.values().forEach(to -> assertThat(new HashSet<>(to)).hasSize(3));
    if (!plan.isEmpty()) {
      metadata.commit(MetadataCommands.setTargets(metadata.truth(), plan));
    }
    Map<Integer, Integer> counts = counts(metadata.truth());
    assertThat(Collections.max(counts.values()) - Collections.min(counts.values()))
        .isLessThanOrEqualTo(1);
    assertThat(counts.values().stream().mapToInt(Integer::intValue).sum())
        .isEqualTo(3 * partitions);
    assertThat(ReassignmentPlanner.even(metadata.truth(), List.of())).isEmpty();
  }

  @Property(tries = 200)
  void drainMovesOnlyTheDrainingBrokersReplicas(
      @ForAll @IntRange(min = 4, max = 7) int brokers,
      @ForAll @IntRange(min = 1, max = 30) int partitions,
      @ForAll long seed) {
    FakeMetadata metadata = cluster(brokers, partitions, seed);
    MetadataState before = metadata.truth();
    metadata.commit(MetadataCommands.setDraining(1, true));
    for (int round = 0; round < partitions; round++) {
      Map<RaftGroupId, List<Integer>> plan =
          ReassignmentPlanner.drain(metadata.truth(), 5, b -> true);
      if (plan.isEmpty()) {
        break;
      }
      assertThat(plan).hasSizeLessThanOrEqualTo(5);
      metadata.commit(MetadataCommands.setTargets(metadata.truth(), plan));
      plan.keySet().forEach(key -> finish(metadata, key));
    }
    MetadataState after = metadata.truth();
    for (RaftGroupId key : after.raftGroupIds()) {
      assertThat(after.raftGroup(key).onBroker(1)).isNull();
      if (before.raftGroup(key).onBroker(1) == null) {
        assertThat(after.raftGroup(key).voters()).isEqualTo(before.raftGroup(key).voters());
      }
    }
  }

  /** Completes a reassignment. */
  private static void finish(FakeMetadata metadata, RaftGroupId key) {
    metadata.commit(MetadataCommands.claimChanges(2, Map.of(key, 1L)));
    metadata.commit(Commands.reachedTarget(2, key, 1, metadata.truth().raftGroup(key)));
  }
}
