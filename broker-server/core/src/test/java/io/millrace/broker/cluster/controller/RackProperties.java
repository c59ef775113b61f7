package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeMetadata;
import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class RackProperties {
  private static long largestShare(List<Integer> brokers, List<Integer> racks) {
    return Collections.max(
        brokers.stream()
            .collect(Collectors.groupingBy(id -> racks.get(id - 1), Collectors.counting()))
            .values());
  }

  private static boolean canSpread(int replicas, List<Integer> racks) {
    return racks.stream()
            .distinct()
            .mapToInt(rack -> Math.min(replicas / 2, Collections.frequency(racks, rack)))
            .sum()
        >= replicas;
  }

  /** Broker N is in the Nth rack of the list. Brokers 1 to 3 are the metadata voters. */
  private static FakeMetadata cluster(List<Integer> racks) {
    var metadata = new FakeMetadata();
    for (int id = 1; id <= racks.size(); id++) {
      var command = Commands.register(id).toBuilder();
      command
          .getRegisterBrokerBuilder()
          .setRack("r" + racks.get(id - 1))
          .addAllBootstrapVoters(List.of(1, 2, 3));
      metadata.commit(command.build());
    }
    return metadata;
  }

  @Property(tries = 200)
  void noRackGetsAMajorityWhereThatIsPossible(
      @ForAll @Size(min = 5, max = 9) List<@IntRange(max = 3) Integer> racks,
      @ForAll boolean five) {
    int replicas = five ? 5 : 3;
    FakeMetadata metadata = cluster(racks);
    List<Integer> ids = IntStream.rangeClosed(1, racks.size()).boxed().toList();
    List<List<Integer>> results =
        new ArrayList<>(
            Placement.place(12, replicas, ids, List.of(), Placement.Load.of(metadata.truth())));

    var topic = new UUID(7, 1);
    List<Integer> crowded = ids.subList(0, replicas);
    metadata.commit(Commands.create("orders", topic, Collections.nCopies(12, crowded)));
    var plan = ReassignmentPlanner.even(metadata.truth(), List.of());
    for (int p = 0; p < 12; p++) {
      results.add(plan.getOrDefault(new RaftGroupId(topic, p), crowded));
    }

    for (List<Integer> brokers : results) {
      assertThat(brokers).hasSize(replicas).doesNotHaveDuplicates();
      assertThat(largestShare(brokers, racks) <= replicas / 2)
          .as("%s", brokers)
          .isEqualTo(canSpread(replicas, racks))
          .isEqualTo(metadata.truth().racks().withMajorityOf(brokers).isEmpty());
    }
  }

  @Example
  void rackThatIsDownStillGetsItsReplica() {
    var load = Placement.Load.of(cluster(List.of(0, 0, 1, 1, 2)).truth());
    assertThat(Placement.place(4, 3, List.of(1, 2, 3, 4), List.of(5), load))
        .allMatch(brokers -> brokers.get(2) == 5);
  }

  @Example
  void drainingKeepsTheRack() {
    FakeMetadata metadata = cluster(List.of(0, 1, 2, 1, 0));
    metadata.commit(Commands.create("orders", new UUID(7, 1), List.of(1, 2, 3)));
    metadata.commit(MetadataCommands.setDraining(1, true));
    assertThat(ReassignmentPlanner.drain(metadata.truth(), 1, id -> true).values())
        .singleElement()
        .matches(brokers -> brokers.contains(5));
  }

  @Example
  void metadataVoteMovesOnlyToABrokerThatIsUp() {
    MetadataState state = cluster(List.of(0, 0, 1, 1, 2)).truth();
    assertThat(ReassignmentPlanner.metadataVoters(state, id -> id != 5)).isEmpty();
    assertThat(ReassignmentPlanner.metadataVoters(state, id -> true).orElseThrow())
        .hasSize(3)
        .contains(3, 5);
  }
}
