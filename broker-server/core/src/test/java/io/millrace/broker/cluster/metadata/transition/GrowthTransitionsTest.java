package io.millrace.broker.cluster.metadata.transition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class GrowthTransitionsTest {
  private static final UUID ID = new UUID(1, 1);

  private MetadataState state = MetadataState.EMPTY;

  @BeforeEach
  void startGrowing() {
    apply(Commands.register(1));
    apply(Commands.create("t", ID, List.of(List.of(1))));
    assertThat(addOne(2)).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void onlyOneGrowthRunsAtATime() {
    assertThat(addOne(2)).isEqualTo(ErrorCode.NONE);
    assertThat(addOne(3)).isEqualTo(ErrorCode.REJECTED);
    assertThat(state.topic(ID).partitions()).hasSize(2);
    assertThat(state.topic(ID).settings().getPartitions()).isEqualTo(1);
  }

  @Test
  void delayedCommandsDoNotAffectALaterGrowth() {
    apply(MetadataCommands.publishPartitions(ID, 2, 1));
    assertThat(addOne(4)).isEqualTo(ErrorCode.NOT_READY);
    addOne(3);
    apply(MetadataCommands.publishPartitions(ID, 2, 1));
    assertThat(state.topic(ID).pendingPartitions()).isEqualTo(1);
    assertThat(state.topic(ID).previousCounts()).containsExactly(1, 2);
  }

  @Test
  void grownTopicIsCompactedOnlyAfterACheckThatFollowsTheGrowth() {
    assertThat(compact(1)).isEqualTo(ErrorCode.INVALID_SETTING);
    apply(MetadataCommands.publishPartitions(ID, 2, 1));
    assertThat(compact(0)).isEqualTo(ErrorCode.INVALID_SETTING);
    assertThat(compact(1)).isEqualTo(ErrorCode.INVALID_SETTING);
    assertThat(compact(2)).isEqualTo(ErrorCode.NONE);
    assertThat(compact(0)).as("later changes need no check").isEqualTo(ErrorCode.NONE);
  }

  @Test
  void oldCommandThatWouldHaveCompactedAGrownTopicStaysRejected() {
    apply(MetadataCommands.publishPartitions(ID, 2, 0));
    var command = Commands.alter("t", ID, TopicChanges.getDefaultInstance()).toBuilder();
    var changes = command.getAlterTopicBuilder().clearChanges().getOldChangesBuilder();

    changes.setRetentionMillis(5000);
    assertThat(apply(command.build())).isEqualTo(ErrorCode.NONE);
    changes.setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT_DELETE);
    assertThat(apply(command.build())).isEqualTo(ErrorCode.INVALID_SETTING);
  }

  @Test
  void eitherASealIsLiftedOrItsGrowthBegins() {
    apply(MetadataCommands.publishPartitions(ID, 2, 1));
    compact(2);
    apply(MetadataCommands.publishPartitions(ID, 2, 2));
    assertThat(addOne(3, 2)).isEqualTo(ErrorCode.INVALID_SETTING);

    assertThat(addOne(3, 3)).isEqualTo(ErrorCode.NONE);
    apply(MetadataCommands.publishPartitions(ID, 2, 3));
    assertThat(state.topic(ID).liftedSeal()).isEqualTo(2);
  }

  @Test
  void changeOfReplicasIsRetriedIfAnotherChangeHasOvertakenItsPlan() {
    apply(Commands.register(2));
    apply(Commands.register(3));

    assertThat(setReplicas(3, 0)).as("planned before the growth").isEqualTo(ErrorCode.NOT_READY);
    assertThat(state.topic(ID).replicaCounts()).containsExactly(1, 1);

    assertThat(setReplicas(3, 0, 1)).isEqualTo(ErrorCode.NONE);
    assertThat(setReplicas(1)).as("planned before the change to 3").isEqualTo(ErrorCode.NOT_READY);
    assertThat(state.topic(ID).replicaCounts()).containsExactly(3, 3);
  }

  private ErrorCode setReplicas(int replicas, int... plannedPartitions) {
    Map<RaftGroupId, List<Integer>> plan = new TreeMap<>();
    for (int partition : plannedPartitions) {
      plan.put(new RaftGroupId(ID, partition), List.of(1, 2, 3).subList(0, replicas));
    }
    var command =
        Commands.alter("t", ID, TopicChanges.newBuilder().setReplicas(replicas).build())
            .toBuilder();
    command.getAlterTopicBuilder().setResized(MetadataCommands.resize(state, plan).getSetTargets());
    return apply(command.build());
  }

  private ErrorCode compact(long checkedSeal) {
    var compact = TopicSettings.newBuilder().setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT);
    var command =
        Commands.alter("t", ID, TopicChanges.newBuilder().setSet(compact).build()).toBuilder();
    command.getAlterTopicBuilder().setCheckedSeal(checkedSeal);
    return apply(command.build());
  }

  private ErrorCode addOne(int total) {
    return addOne(total, 0);
  }

  private ErrorCode addOne(int total, long checkedSeal) {
    var command =
        Commands.alter("t", ID, TopicChanges.newBuilder().setPartitions(total).build()).toBuilder();
    command
        .getAlterTopicBuilder()
        .setCheckedSeal(checkedSeal)
        .addAddedBuilder()
        .addAllReplicas(MetadataCommands.assign(state, List.of(1)));
    return apply(command.build());
  }

  /** Also passes the state through a checkpoint. */
  private ErrorCode apply(MetadataCommand command) {
    MetadataState.Step step = MetadataTransitions.apply(state, state.index() + 1, command);
    state = MetadataState.EMPTY.restore(step.state().image());
    return MetadataResults.code(step.result());
  }
}
