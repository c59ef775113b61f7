package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeCluster;
import io.millrace.broker.cluster.FakeMetadata;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Tests decommissioning while some brokers are down. */
class DecommissionDriverTest {

  private static final UUID A = new UUID(7, 1);
  private static final UUID B = new UUID(7, 2);

  private final FakeMetadata metadata = new FakeMetadata();
  private final LeaderDirectory leaders = new LeaderDirectory(1);
  private final Set<Integer> away = new HashSet<>(Set.of(0));
  private final DecommissionDriver keeper =
      new DecommissionDriver(new MetadataRaftGroup(), metadata, leaders, id -> !away.contains(id));

  private void commit(io.millrace.broker.cluster.message.MetadataCommand command) {
    MetadataResult result = metadata.commit(command);
    assertThat(MetadataResults.isDone(result)).as(result.getErrorText()).isTrue();
  }

  /** The first brokers are the initial voters. */
  private void brokers(int initialVoters, int all) {
    for (int id = 1; id <= all; id++) {
      register(id, initialVoters);
    }
  }

  private void register(int id, int initialVoters) {
    List<Integer> voters = IntStream.rangeClosed(1, initialVoters).boxed().toList();
    BrokerEntry broker =
        Commands.broker(id, FakeCluster.incarnation(id), "host" + id, 9000 + id, "1", 1);
    commit(Commands.register(broker, id > initialVoters, id > initialVoters ? List.of() : voters));
  }

  private void topic(String name, UUID id, int partitions, Integer... at) {
    commit(Commands.create(name, id, Collections.nCopies(partitions, List.of(at))));
    for (int p = 0; p < partitions; p++) {
      leaders.localStarted(id, p, 1);
    }
  }

  private Map<RaftGroupId, List<Integer>> next() {
    Map<RaftGroupId, List<Integer>> targets = keeper.targets(metadata.truth());
    if (!targets.isEmpty()) {
      commit(MetadataCommands.setTargets(metadata.truth(), targets));
    }
    return targets;
  }

  private List<Integer> voters() {
    return metadata.truth().metadataGroup().voters().stream().map(ReplicaEntry::broker).toList();
  }

  @Test
  void limitsConcurrentReassignments() {
    brokers(3, 5);
    topic("a", A, 2 * DecommissionDriver.MAX_CONCURRENT_MOVES, 1, 2, 3);
    commit(MetadataCommands.setDraining(3, true));
    assertThat(next())
        .hasSize(DecommissionDriver.MAX_CONCURRENT_MOVES + 1)
        .containsKey(RaftGroupId.METADATA);
    assertThat(next()).isEmpty();
  }

  @Test
  void redirectsAReassignmentToADrainingBroker() {
    brokers(3, 5);
    topic("a", A, DecommissionDriver.MAX_CONCURRENT_MOVES + 5, 1, 2, 3);
    Map<RaftGroupId, List<Integer>> moves = new TreeMap<>();
    for (int p = 0; p < DecommissionDriver.MAX_CONCURRENT_MOVES + 5; p++) {
      moves.put(new RaftGroupId(A, p), List.of(1, 2, 4));
    }
    commit(MetadataCommands.setTargets(metadata.truth(), moves));
    away.add(4);
    commit(MetadataCommands.setDraining(4, true));
    assertThat(next().keySet()).containsExactlyElementsOf(moves.keySet());
  }

  @Test
  void unavailablePartitionsDoNotBlockOthers() {
    brokers(3, 5);
    topic("a", A, 2 * DecommissionDriver.MAX_CONCURRENT_MOVES, 4);
    topic("b", B, 1, 1, 2, 4);
    for (int p = 0; p < 2 * DecommissionDriver.MAX_CONCURRENT_MOVES; p++) {
      leaders.localStopped(A, p);
    }
    away.add(4);
    commit(MetadataCommands.setDraining(4, true));
    next();
    next();
    assertThat(next()).containsOnlyKeys(new RaftGroupId(B, 0));
    assertThat(next()).isEmpty();
  }

  @Test
  void aBrokerThatIsUpIsChosenFirst() {
    brokers(3, 5);
    topic("a", A, 1, 1, 2, 3);
    away.add(4);
    commit(MetadataCommands.setDraining(3, true));
    Map<RaftGroupId, List<Integer>> targets = next();
    assertThat(targets.get(new RaftGroupId(A, 0))).containsExactlyInAnyOrder(1, 2, 5);
    assertThat(targets.get(RaftGroupId.METADATA)).containsExactlyInAnyOrder(1, 2, 5);
  }

  @Test
  void unregisteredInitialVoterDoesNotBlockDraining() {
    for (int id : List.of(1, 2, 4, 5)) {
      register(id, 3);
    }
    topic("a", A, 1, 1, 2, 4);
    assertThat(next()).isEmpty();
    commit(MetadataCommands.setDraining(2, true));
    assertThat(next()).containsOnlyKeys(new RaftGroupId(A, 0), RaftGroupId.METADATA);
    assertThat(voters()).containsExactlyInAnyOrder(1, 4, 5);
    register(3, 3);
    assertThat(next()).isEmpty();
  }

  @Test
  void theMetadataGroupGrowsOnlyByTwoBrokersThatAreUp() {
    brokers(1, 2);
    assertThat(next()).isEmpty();
    away.add(2);
    register(3, 1);
    assertThat(next()).isEmpty();
    register(4, 1);
    next();
    assertThat(voters()).containsExactly(1, 3, 4);
  }

  @Test
  void shrinksTheMetadataGroupWithoutSpareBrokers() {
    brokers(5, 5);
    commit(MetadataCommands.setDraining(4, true));
    away.add(2);
    next();
    assertThat(voters()).containsExactlyInAnyOrder(1, 3, 5);
    assertThat(next()).isEmpty();
    commit(MetadataCommands.setDraining(5, true));
    next();
    assertThat(voters()).containsExactlyInAnyOrder(1, 2, 3);
    commit(MetadataCommands.setDraining(3, true));
    next();
    assertThat(voters()).containsExactly(1);
    assertThat(next()).isEmpty();
  }
}
