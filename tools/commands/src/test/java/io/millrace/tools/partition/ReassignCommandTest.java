package io.millrace.tools.partition;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.ReplicaInfo;
import io.millrace.protocol.message.ReplicaMembership;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.tools.cli.CommandException;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class ReassignCommandTest {

  /** Builds metadata for topic t with the given target replicas. */
  @SafeVarargs
  private static MetadataResponse metadata(List<Integer>... brokersOfPartitions) {
    TopicInfo.Builder topic = TopicInfo.newBuilder().setName("t");
    for (List<Integer> brokers : brokersOfPartitions) {
      PartitionInfo.Builder partition =
          PartitionInfo.newBuilder().setPartition(topic.getPartitionsCount());
      for (int broker : brokers) {
        partition.addReplicas(
            ReplicaInfo.newBuilder().setBroker(broker).setPlace(ReplicaMembership.REPLICA_VOTER));
      }
      topic.addPartitions(partition);
    }
    return MetadataResponse.newBuilder().addTopics(topic).build();
  }

  private static PartitionMove move(int partition, Integer... to) {
    return PartitionMove.newBuilder()
        .setTopic("t")
        .setPartition(partition)
        .addAllTo(Arrays.asList(to))
        .build();
  }

  @Test
  void succeedsOnlyIfAssignmentMatchesPlan() {
    List<PartitionMove> plan = List.of(move(0, 1, 4), move(1, 2, 4));

    assertThatCode(() -> ReassignCommand.requireDone(plan, metadata(List.of(4, 1), List.of(2, 4))))
        .doesNotThrowAnyException();
    assertThatThrownBy(
            () -> ReassignCommand.requireDone(plan, metadata(List.of(1, 4), List.of(2, 3))))
        .isInstanceOf(CommandException.class)
        .hasMessageStartingWith("assignment differs from the plan for t/1;");
    assertThatThrownBy(
            () -> ReassignCommand.requireDone(plan, MetadataResponse.getDefaultInstance()))
        .hasMessageStartingWith("assignment differs from the plan for t/0, t/1;");
  }

  @Test
  void countsOnlyRevertedMoves() {
    List<Reassignments.Partition> changing =
        List.of(
            new Reassignments.Partition("t", 0, 1, List.of(1, 4), List.of(3)),
            new Reassignments.Partition("t", 1, 2, List.of(2, 4), List.of(3)));

    assertThat(
            ReassignCommand.describeCancellation(changing, metadata(List.of(1, 3), List.of(2, 3))))
        .isEqualTo("reverting 2 partitions");
    assertThat(
            ReassignCommand.describeCancellation(changing, metadata(List.of(1, 3), List.of(2, 4))))
        .isEqualTo("reverting 1 partition; cannot revert 1 partition");
  }
}
