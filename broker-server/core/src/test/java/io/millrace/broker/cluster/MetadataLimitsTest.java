package io.millrace.broker.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.ClientAddresses;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Three brokers that may host ten replicas each. */
class MetadataLimitsTest {
  private final FakeCluster cluster = FakeCluster.started(3);

  @BeforeEach
  void limitBrokers() {
    List.of(1, 2, 3).forEach(id -> setLimit(id, 10));
    commit(MetadataCommands.setFeatureLevel(MetadataState.MAX_FEATURE_LEVEL));
  }

  @Test
  void rejectsPartitionsAboveTheLimitWithoutALogEntry() {
    assertThat(code(commit(create("a", 8, 3)))).isEqualTo(ErrorCode.NONE);
    long index = state().index();

    assertThat(commit(create("b", 3, 3)).getErrorText())
        .matches(
            "There would be 11 partition replicas on a broker, but the limit of broker . is 10.*max.partitions.*");
    assertThat(code(commit(grow("a", 11)))).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    assertThat(state().index()).isEqualTo(index);
    assertThat(code(commit(grow("a", 10)))).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void countsCommandsInFlight() {
    CompletableFuture<MetadataResult> first = submit(create("a", 6, 3));
    CompletableFuture<MetadataResult> second = submit(create("b", 6, 3));
    cluster.scheduler.advance(10);

    assertThat(code(first.join())).isEqualTo(ErrorCode.NONE);
    assertThat(code(second.join())).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    assertThat(code(commit(create("c", 4, 3)))).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void rejectsAMoveToAFullBroker() {
    commit(create("a", 30, 1));
    var partition = new RaftGroupId(id("a"), 0);
    int other = state().raftGroup(partition).voterBrokers().get(0) % 3 + 1;

    var move = MetadataCommands.setTargets(state(), Map.of(partition, List.of(other)));

    assertThat(code(commit(move))).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
  }

  @Test
  void rejectsDecommissioningUntilTheReplicasFitOnTheOtherBrokers() {
    commit(create("a", 20, 1));
    commit(create("b", 1, 1));
    assertThat(commit(MetadataCommands.setDraining(3, true)).getErrorText())
        .contains("11 partition replicas", "limit of the remaining brokers is 10");
    commit(Commands.delete("b", id("b")));
    assertThat(code(commit(MetadataCommands.setDraining(3, true)))).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void stateAboveALoweredLimitCanBeChangedAndDeleted() {
    commit(create("a", 10, 3));
    setLimit(2, 5);

    var retention =
        TopicChanges.newBuilder()
            .setSet(TopicSettings.newBuilder().setRetentionMillis(60_000))
            .build();
    assertThat(code(commit(Commands.alter("a", id("a"), retention)))).isEqualTo(ErrorCode.NONE);
    assertThat(code(commit(Commands.delete("a", id("a"))))).isEqualTo(ErrorCode.NONE);
    assertThat(code(commit(create("b", 5, 3)))).isEqualTo(ErrorCode.NONE);
  }

  /** No broker of this cluster reports a removal, so every deletion leaves a tombstone. */
  @Test
  void tombstonesStopCreationButNotDeletionOrMoves() {
    List.of(1, 2, 3).forEach(id -> setLimit(id, 1001));
    commit(create("kept", 1, 1));
    for (int i = 0; i < 7; i++) {
      assertThat(code(commit(create("t" + i, 1000, 3)))).isEqualTo(ErrorCode.NONE);
      assertThat(code(commit(Commands.delete("t" + i, id("t" + i))))).isEqualTo(ErrorCode.NONE);
    }

    assertThat(commit(create("last", 1, 3)).getErrorText()).contains("21000 replicas of deleted");
    var partition = new RaftGroupId(id("kept"), 0);
    int other = state().raftGroup(partition).voterBrokers().get(0) % 3 + 1;
    var move = MetadataCommands.setTargets(state(), Map.of(partition, List.of(other)));
    assertThat(code(commit(move))).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void neverAppendsAnEntryThatFollowersCannotReceive() {
    long index = state().index();
    var huge = UpdateGroup.newBuilder().setGroup("g").setAssignor("x".repeat(21 << 20));

    var outcome =
        cluster.node(1).group.propose(MetadataCommand.newBuilder().setUpdateGroup(huge).build());
    cluster.scheduler.advance(10);

    assertThat(outcome.join().toString()).contains("bytes in one metadata change");
    assertThat(state().index()).isEqualTo(index);
  }

  private void setLimit(int id, int partitions) {
    UUID incarnation = FakeCluster.incarnation(id);
    int level = MetadataState.MAX_FEATURE_LEVEL;
    commit(
        Commands.register(
            new BrokerEntry(
                id,
                incarnation,
                "host",
                9000,
                "1",
                level,
                false,
                false,
                ClientAddresses.NONE,
                "",
                partitions)));
  }

  private static MetadataCommand create(String name, int partitions, int replicas) {
    var settings = TopicSettings.newBuilder().setPartitions(partitions).setReplicas(replicas);
    return MetadataCommands.createTopic(name, id(name), settings.build());
  }

  private static MetadataCommand grow(String name, int partitions) {
    var changes = TopicChanges.newBuilder().setPartitions(partitions).build();
    return Commands.alter(name, id(name), changes);
  }

  private static UUID id(String name) {
    return new UUID(1, name.hashCode());
  }

  private MetadataState state() {
    return cluster.node(1).group.state();
  }

  private CompletableFuture<MetadataResult> submit(MetadataCommand command) {
    return cluster.node(1).metadata.submit(command, 1000);
  }

  private MetadataResult commit(MetadataCommand command) {
    CompletableFuture<MetadataResult> result = submit(command);
    cluster.scheduler.advance(10);
    return result.getNow(null);
  }

  private static ErrorCode code(MetadataResult result) {
    return MetadataResults.code(result);
  }
}
