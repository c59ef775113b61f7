package io.millrace.broker.cluster.metadata.transition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeCluster;
import io.millrace.broker.cluster.FakeMetadata;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.AcceptedLoss;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry.Role;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.raft.RaftMember;
import io.millrace.common.ErrorCode;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReassignmentTransitionsTest {

  private static final UUID ORDERS = new UUID(7, 1);
  private static final RaftGroupId KEY = new RaftGroupId(ORDERS, 0);

  private final FakeMetadata metadata = new FakeMetadata();

  @BeforeEach
  void aTopicOnThreeOfFiveBrokers() {
    for (int id = 1; id <= 5; id++) {
      commit(register(id, FakeCluster.incarnation(id), false));
    }
    commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    for (int id = 1; id <= 3; id++) {
      commit(Commands.started(id, new ReplicaId(ORDERS, 0, 0)));
    }
  }

  private static MetadataCommand register(int id, UUID incarnation, boolean joins) {
    return Commands.register(
        Commands.broker(id, incarnation, "host" + id, 9000 + id, "1", 1),
        joins,
        joins ? List.of() : List.of(1, 2, 3));
  }

  private void commit(MetadataCommand command) {
    MetadataResult result = metadata.commit(command);
    assertThat(MetadataResults.isDone(result)).as(result.getErrorText()).isTrue();
    // The state must survive a checkpoint.
    assertThat(MetadataState.EMPTY.restore(metadata.truth().image())).isEqualTo(metadata.truth());
  }

  @Test
  void demotionOutlastsARestartAndSparesTheLastBroker() {
    for (int id = 1; id <= 4; id++) {
      commit(MetadataCommands.setDemoted(id, true));
    }
    commit(register(4, FakeCluster.incarnation(4), false));

    assertThat(rejection(MetadataCommands.setDemoted(5, true), ErrorCode.REJECTED))
        .contains("no other broker");
    assertThat(rejection(MetadataCommands.setDemoted(9, true), ErrorCode.REJECTED))
        .contains("no broker 9");
    commit(MetadataCommands.setDemoted(4, false));
    commit(MetadataCommands.setDemoted(5, true));
  }

  private String rejection(MetadataCommand command, ErrorCode code) {
    MetadataState before = metadata.truth();
    MetadataResult result = metadata.commit(command);
    assertThat(MetadataResults.code(result)).isEqualTo(code);
    assertThat(metadata.truth().draft(before.index()).build()).isEqualTo(before);
    return result.getErrorText();
  }

  private MetadataCommand target(Integer... brokers) {
    return MetadataCommands.setTargets(metadata.truth(), Map.of(KEY, List.of(brokers)));
  }

  private PartitionEntry orders() {
    return metadata.truth().raftGroup(KEY);
  }

  private static ReplicaEntry replica(int broker, int generation, boolean started, Role place) {
    return new ReplicaEntry(broker, FakeCluster.incarnation(broker), generation, started, place);
  }

  @Test
  void onlyTheClaimedTermMayReportARemoval() {
    commit(target(4, 2, 1));
    assertThat(orders().replicas())
        .containsExactly(
            replica(4, 1, false, Role.VOTER),
            replica(2, 0, true, Role.VOTER),
            replica(1, 0, true, Role.VOTER),
            replica(3, 0, true, Role.LEAVING));
    assertThat(orders().previousBrokers()).containsExactly(1, 2, 3);
    assertThat(orders().initialVoters()).containsExactly(1, 2, 3);
    MetadataCommand left = Commands.reachedTarget(1, KEY, 5, orders());
    rejection(left, ErrorCode.STALE_TERM);
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 5L)));
    commit(MetadataCommands.claimChanges(2, Map.of(KEY, 6L)));
    assertThat(rejection(left, ErrorCode.STALE_TERM)).contains("term 5").contains("term 6");
    commit(Commands.reachedTarget(2, KEY, 6, orders()));
    assertThat(orders().isChanging()).isFalse();
    assertThat(orders().previousBrokers()).isEmpty();
    assertThat(orders().removed()).containsExactly(replica(3, 0, true, Role.LEAVING));
    commit(Commands.removed(3, new ReplicaId(ORDERS, 0, 0)));
    assertThat(orders().removed()).isEmpty();
    assertThat(orders().isRetired(3, 0)).isTrue();
  }

  @Test
  void reportCannotRemoveATargetVoter() {
    commit(target(1, 2, 4));
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 5L)));
    commit(
        MetadataCommands.replicasLeft(
            1, KEY, 5, List.of(replica(4, 1, false, Role.VOTER)), List.of()));
    assertThat(orders().replica(4, 1)).isNotNull();
  }

  @Test
  void generationIsNeverReused() {
    commit(target(1, 2, 4));
    commit(target(1, 2, 5));
    commit(target(1, 2, 4));
    // The first one on broker 4 was still there.
    assertThat(orders().replica(4, 1).role()).isEqualTo(Role.VOTER);
    assertThat(orders().replica(5, 2).role()).isEqualTo(Role.LEAVING);
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 5L)));
    commit(Commands.reachedTarget(1, KEY, 5, orders()));
    commit(target(1, 2, 5));
    assertThat(orders().replica(5, 3).started()).isFalse();
  }

  @Test
  void cancelRestoresTheOriginalAssignment() {
    commit(target(1, 2, 4));
    commit(target(1, 5, 4));
    commit(MetadataCommands.cancelTargets(List.of()));
    assertThat(orders().voters().stream().map(ReplicaEntry::broker)).containsExactly(1, 2, 3);
    assertThat(orders().leaving()).hasSize(2);
  }

  private MetadataCommand resize(Integer... brokers) {
    return MetadataCommands.resize(metadata.truth(), Map.of(KEY, List.of(brokers)));
  }

  private int replicationFactor() {
    return metadata.truth().topic(ORDERS).settings().getReplicas();
  }

  @Test
  void gainingReplicasEndsOnlyWhenTheLeaderReportsAllOfThem() {
    MetadataCommand beforeTheChange = Commands.reachedTarget(1, KEY, 5, orders());
    commit(resize(1, 2, 3, 4, 5));
    assertThat(replicationFactor()).isEqualTo(5);
    assertThat(orders().leaving()).isEmpty();
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 5L)));

    commit(beforeTheChange);
    assertThat(orders().isChanging()).isTrue();

    commit(Commands.reachedTarget(1, KEY, 5, orders()));
    assertThat(orders().isChanging()).isFalse();
  }

  @Test
  void aReportFromAnOldLogEndsAMoveWithoutNamingTheVoters() {
    commit(target(1, 2, 4));
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 5L)));
    commit(MetadataCommands.replicasLeft(1, KEY, 5, orders().leaving(), List.of()));
    assertThat(orders().isChanging()).isFalse();
  }

  @Test
  void aMoveThatWasPlannedBeforeAResizeCannotUndoIt() {
    MetadataCommand planned = target(1, 2, 4);
    commit(resize(2));
    assertThat(rejection(planned, ErrorCode.REJECTED)).contains("3 brokers are named for 1");
    rejection(resize(1, 2), ErrorCode.REJECTED);
  }

  /** The leader may have removed the other voters already, and must then add them again. */
  @Test
  void cancellingAShrinkRestoresTheReplicationFactorAndWaitsForTheLeader() {
    commit(resize(2));
    assertThat(replicationFactor()).isEqualTo(1);

    commit(MetadataCommands.cancelTargets(List.of()));

    assertThat(replicationFactor()).isEqualTo(3);
    assertThat(orders().voterBrokers()).containsExactly(1, 2, 3);
    assertThat(orders().isChanging()).isTrue();
  }

  @Test
  void partitionsMayDifferInSize() {
    UUID mixed = new UUID(7, 2);
    commit(Commands.create("mixed", mixed, List.of(List.of(1), List.of(2))));
    commit(
        MetadataCommands.resize(
            metadata.truth(), Map.of(new RaftGroupId(mixed, 1), List.of(1, 2, 3, 4, 5))));

    assertThat(metadata.truth().topic(mixed).settings().getReplicas()).isEqualTo(1);
    assertThat(rejection(MetadataCommands.setDraining(5, true), ErrorCode.NOT_ENOUGH_BROKERS))
        .contains("topic mixed has 5 replicas");
  }

  @Test
  void rejectsInvalidTargetsAtomically() {
    assertThat(rejection(target(1, 2), ErrorCode.REJECTED))
        .contains("2 brokers are named for 3 replicas");
    assertThat(rejection(target(1, 2, 2), ErrorCode.REJECTED)).contains("broker 2 is named twice");
    MetadataCommand old = target(1, 2, 4);
    commit(register(4, new UUID(9, 9), true));
    assertThat(rejection(old, ErrorCode.REJECTED)).contains("assigned data directory");
    commit(MetadataCommands.setDraining(5, true));
    assertThat(rejection(target(1, 2, 5), ErrorCode.REJECTED)).contains("being decommissioned");
  }

  @Test
  void aBrokerThatLostEverythingGetsNewReplicas() {
    commit(target(1, 2, 4));
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 5L)));
    commit(Commands.reachedTarget(1, KEY, 5, orders()));
    UUID other = new UUID(9, 9);
    assertThat(rejection(register(2, other, false), ErrorCode.INCARNATION_MISMATCH))
        .contains("broker format --join");
    commit(register(2, other, true));
    assertThat(orders().voters())
        .containsExactly(
            replica(1, 0, true, Role.VOTER),
            new ReplicaEntry(2, other, 2, false),
            replica(4, 1, false, Role.VOTER));
    assertThat(orders().leaving()).containsExactly(replica(2, 0, true, Role.LEAVING));
    // Deletions on a lost disk are never reported.
    assertThat(orders().removed()).hasSize(1);
    commit(register(3, new UUID(9, 10), true));
    assertThat(orders().removed()).isEmpty();
    PartitionEntry group = metadata.truth().metadataGroup();
    assertThat(group.voters().stream().map(ReplicaEntry::generation)).containsExactly(0, 3, 4);
    assertThat(group.leaving()).hasSize(2);
  }

  @Test
  void everyBrokerHasAReplicaOfTheMetadataGroup() {
    PartitionEntry group = metadata.truth().metadataGroup();
    assertThat(group.voters().stream().map(ReplicaEntry::broker)).containsExactly(1, 2, 3);
    assertThat(group.replicas())
        .contains(replica(4, 1, false, Role.LEARNER), replica(5, 2, false, Role.LEARNER));
    MetadataResult result = metadata.commit(register(6, new UUID(9, 9), true));
    assertThat(result.getMetadataGeneration()).isEqualTo(3);
    result = metadata.commit(register(6, new UUID(9, 9), true));
    assertThat(result.getMetadataGeneration()).isEqualTo(3);
  }

  @Test
  void forgetsOnlyADrainedBroker() {
    assertThat(rejection(MetadataCommands.forgetBroker(5), ErrorCode.REJECTED))
        .contains("is still in service");
    commit(MetadataCommands.setDraining(3, true));
    assertThat(rejection(MetadataCommands.forgetBroker(3), ErrorCode.REJECTED))
        .contains("still has replicas");
    commit(MetadataCommands.setDraining(5, true));
    commit(MetadataCommands.forgetBroker(5));
    assertThat(metadata.truth().broker(5)).isNull();
    assertThat(metadata.truth().metadataGroup().replica(5, 2).role()).isEqualTo(Role.LEAVING);
  }

  @Test
  void theLastBrokersThatAreNeededAreNotDrained() {
    commit(MetadataCommands.setDraining(4, true));
    commit(MetadataCommands.setDraining(5, true));
    assertThat(rejection(MetadataCommands.setDraining(1, true), ErrorCode.NOT_ENOUGH_BROKERS))
        .contains("topic orders has 3 replicas")
        .contains("only 2 brokers would remain");
  }

  @Test
  void recoveryReplacesAllOtherReplicas() {
    commit(MetadataCommands.lossAccepted(KEY, new RaftMember(2, 0), 8, 0, "two disks"));
    assertThat(orders().soleSurvivor()).isEqualTo(new RaftMember(2, 0));
    assertThat(orders().voters())
        .containsExactlyInAnyOrder(
            replica(2, 0, true, Role.VOTER),
            replica(1, 1, false, Role.VOTER),
            replica(3, 2, false, Role.VOTER));
    assertThat(orders().isRetired(1, 0)).isTrue();
    assertThat(metadata.truth().losses())
        .containsExactly(
            new AcceptedLoss(metadata.truth().index(), KEY.raftGroupName(), "two disks"));
    // A stale leader's claim does not end the recovery.
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 8L)));
    assertThat(orders().soleSurvivor()).isNotNull();
    commit(MetadataCommands.claimChanges(2, Map.of(KEY, 9L)));
    assertThat(orders().soleSurvivor()).isNull();
    commit(MetadataCommands.clearLoss(KEY));
    assertThat(metadata.truth().losses()).isEmpty();
  }

  @Test
  void aLossIsForgottenWithItsTopic() {
    commit(MetadataCommands.lossAccepted(KEY, new RaftMember(2, 0), 8, 0, "two disks"));
    commit(Commands.delete("orders", ORDERS));
    assertThat(metadata.truth().losses()).isEmpty();
  }

  /** A second recovery would drop the new members and their acknowledged records. */
  @Test
  void rejectsARepeatedRecovery() {
    MetadataCommand decided =
        MetadataCommands.lossAccepted(KEY, new RaftMember(2, 0), 8, 0, "two disks");
    commit(decided);
    commit(MetadataCommands.claimChanges(2, Map.of(KEY, 9L)));
    assertThat(rejection(decided, ErrorCode.REJECTED))
        .contains("replicas of orders-0 have changed");
    assertThat(orders().soleSurvivor()).isNull();
  }

  /** A lost leader's higher term must not fence the survivor. */
  @Test
  void recoveryResetsTheClaimedTerm() {
    commit(MetadataCommands.claimChanges(1, Map.of(KEY, 12L)));
    commit(MetadataCommands.lossAccepted(KEY, new RaftMember(2, 0), 8, 0, "two disks"));
    commit(MetadataCommands.claimChanges(2, Map.of(KEY, 9L)));
    assertThat(orders().soleSurvivor()).isNull();
    assertThat(orders().changeTerm()).isEqualTo(9);
  }

  /** The survivor is already the leader when the entry commits, and may have claimed its term. */
  @Test
  void metadataRecoveryDoesNotResetTwice() {
    commit(MetadataCommands.claimChanges(2, Map.of(RaftGroupId.METADATA, 9L)));
    commit(
        MetadataCommands.lossAccepted(
            RaftGroupId.METADATA, new RaftMember(2, 0), 8, 0, "two disks"));
    assertThat(metadata.truth().metadataGroup().soleSurvivor()).isNull();
    assertThat(metadata.truth().metadataGroup().onBroker(3).generation()).isPositive();
  }
}
