package io.millrace.queue.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataLimits;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.transition.MetadataTransitions;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.QueueChanges;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** One broker that may host ten replicas, and a topic "a" with four partitions. */
class QueuesTest {

  private static final UUID TOPIC = new UUID(1, 1);

  private MetadataState state = MetadataState.EMPTY.with(Queues.NONE);

  @BeforeEach
  void createTopic() {
    register(1, 10);
    var settings = TopicSettings.newBuilder().setPartitions(4).setReplicas(1).build();
    var command = MetadataCommands.createTopic("a", TOPIC, settings).toBuilder();
    command.getCreateTopicBuilder().addAllAssignments(assignments(4));
    commit(command.build());
  }

  @Test
  void queueGetsItsIdFromTheLogAndGoesWithItsTopic() {
    QueueInfo queue = Queues.created(commit(create("q")));

    assertThat(queue.getId()).isEqualTo(state.index());
    assertThat(Queues.ofTopic(state, TOPIC)).containsExactly(queue);
    assertThat(MetadataResults.code(commit(create("q")))).isEqualTo(ErrorCode.QUEUE_EXISTS);

    commit(MetadataCommands.deleteTopic("a", ByteString.EMPTY));
    assertThat(Queues.of(state)).isEqualTo(Queues.NONE);
  }

  @Test
  void concurrentChangesAddUpAndSpareALaterQueueOfTheSameName() {
    QueueInfo queue = Queues.created(commit(create("q")));
    var attempts = Queues.alterCommand(queue, QueueChanges.newBuilder().setMaxAttempts(9).build());
    commit(attempts);
    commit(
        Queues.alterCommand(
            queue, QueueChanges.newBuilder().setInitialBackoffMillis(600_000).build()));

    assertThat(Queues.require(state, "q").getSettings())
        .isEqualTo(
            queue.getSettings().toBuilder()
                .setMaxAttempts(9)
                .setInitialBackoffMillis(600_000)
                .setMaxBackoffMillis(600_000)
                .build());

    commit(Queues.deleteCommand(queue));
    commit(create("q"));
    assertThat(MetadataResults.code(commit(attempts))).isEqualTo(ErrorCode.UNKNOWN_QUEUE);
  }

  @Test
  void groupHasOneQueueOnATopicAndNoOtherGroupCanReachIt() {
    QueueInfo queue = Queues.created(commit(create("q@a")));

    assertThat(MetadataResults.code(commit(create("q")))).isEqualTo(ErrorCode.QUEUE_EXISTS);
    assertThat(Queues.of(state).ofGroup("q")).containsExactly(queue);
    assertThat(Queues.of(state).group("q")).as("reserved name").isPresent();
    assertThat(Queues.of(state).ofGroup("q@a")).isEmpty();
    assertThat(Queues.of(state).find("q@a", "a")).isNull();
    assertThat(Queues.deadLetterTopic(queue)).isEqualTo("a.q.dlq");
  }

  @Test
  void rejectingACommandOfTheCoreUndoesAllOfIt() {
    commit(create("q"));
    var compact = TopicSettings.newBuilder().setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT);

    MetadataResult result = commit(alter(TopicChanges.newBuilder().setSet(compact), 0));

    assertThat(result.getErrorText()).contains("would remove records that queue q needs");
    assertThat(state.topic("a").settings().getEverCompacted()).isFalse();
  }

  @Test
  void queuesAndGrowthTogetherStayWithinTheLimit() {
    commit(create("q1"));
    commit(create("q2"));

    assertThatThrownBy(() -> commit(create("q3"))).hasMessageContaining("12 replicas");
    assertThatThrownBy(() -> commit(alter(TopicChanges.newBuilder().setPartitions(6), 2)))
        .hasMessageContainingAll("12 replicas", "each queue");
  }

  @Test
  void decommissioningNeedsRoomForTheQueues() {
    commit(create("q1"));
    commit(create("q2"));
    register(2, 5);

    assertThatThrownBy(() -> commit(MetadataCommands.setDraining(1, true)))
        .hasMessageContainingAll("8 replicas", "each queue");
  }

  @Test
  void noOtherPartMayUseItsFieldNumbers() {
    assertThatThrownBy(() -> state.with(Queues.NONE))
        .hasMessageContaining("create_queue has the field number 30, which is taken");
  }

  /** These bytes are in existing data directories. */
  @Test
  void commandsKeepTheirStoredForm() {
    assertThat(hex(create("q"))).isEqualTo("f201060a0171" + "1a0161");
    assertThat(hex(Queues.deleteCommand(QueueInfo.newBuilder().setId(7).build())))
        .isEqualTo("f80107");
  }

  private static String hex(MetadataCommand command) {
    return HexFormat.of().formatHex(command.toByteArray());
  }

  private void register(int id, int maxPartitions) {
    var register =
        RegisterBroker.newBuilder()
            .setId(id)
            .setIncarnation(Uuids.toBytes(new UUID(0, id)))
            .setHost("host")
            .setPort(1)
            .setVersion("1")
            .setMaxFeatureLevel(1)
            .setMaxPartitions(maxPartitions);
    commit(MetadataCommand.newBuilder().setRegisterBroker(register).build());
  }

  private static MetadataCommand create(String name) {
    return Queues.createCommand(QueueInfo.newBuilder().setName(name).setTopic("a").build());
  }

  private MetadataCommand alter(TopicChanges.Builder changes, int added) {
    var alter = AlterTopic.newBuilder().setName("a").setId(Uuids.toBytes(TOPIC));
    alter.setChanges(changes).addAllAdded(assignments(added));
    return MetadataCommand.newBuilder().setAlterTopic(alter).build();
  }

  private List<PartitionAssignment> assignments(int partitions) {
    var replicas = MetadataCommands.assign(state, List.of(1));
    return Collections.nCopies(
        partitions, PartitionAssignment.newBuilder().addAllReplicas(replicas).build());
  }

  /** Checks the limits as the metadata leader does, and passes the state through a checkpoint. */
  private MetadataResult commit(MetadataCommand command) {
    new MetadataLimits(() -> state).reserve(command);
    MetadataState.Step step = MetadataTransitions.apply(state, state.index() + 1, command);
    state = state.restore(step.state().image());
    assertThat(state).isEqualTo(step.state());
    return step.result();
  }
}
