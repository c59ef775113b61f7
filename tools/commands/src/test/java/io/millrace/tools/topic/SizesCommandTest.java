package io.millrace.tools.topic;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.SegmentStatus;
import io.millrace.tools.topic.SizesCommand.BrokerReplica;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class SizesCommandTest {

  private static BrokerReplica held(
      int broker, String topic, int partition, ReplicaRole role, long bytes) {
    return new BrokerReplica(
        broker,
        ReplicaStatus.newBuilder()
            .setTopic(topic)
            .setPartition(partition)
            .setRole(role)
            .setBytes(bytes)
            .setSegments(2)
            .setLogStartOffset(5)
            .setLogEndOffset(70)
            .addSegmentList(
                SegmentStatus.newBuilder()
                    .setBaseOffset(5)
                    .setNextOffset(60)
                    .setFirstIndex(9)
                    .setLastIndex(80)
                    .setBytes(bytes - 100)
                    .setClosed(true)
                    .setFirstLogTime(1000)
                    .setLastLogTime(2000)
                    .setMaxTimestamp(-1))
            .addSegmentList(
                SegmentStatus.newBuilder().setBaseOffset(60).setNextOffset(70).setBytes(100))
            .build());
  }

  private static final List<BrokerReplica> HELD =
      List.of(
          held(1, "", 0, ReplicaRole.ROLE_FOLLOWER, 400),
          held(1, "orders", 0, ReplicaRole.ROLE_LEADER, 1000),
          held(2, "orders", 0, ReplicaRole.ROLE_FOLLOWER, 900),
          held(2, "orders", 1, ReplicaRole.ROLE_LEADER, 3000));

  private static final List<BrokerReplica> ORDERS = HELD.subList(1, HELD.size());

  @Test
  void topicsAreSummedUpWithTheLargestFirst() {
    assertThat(SizesCommand.topicRows(HELD).lines())
        .containsExactly(
            Arrays.asList("orders", 2L, 3, 6, 4900L, 4000L, null),
            Arrays.asList("(metadata)", 1L, 1, 2, 400L, 0L, null));
  }

  @Test
  void eachReplicaHasItsLine() {
    assertThat(SizesCommand.replicaRows(ORDERS, each -> "on-" + each.broker()).lines())
        .containsExactly(
            List.of(0, 1, true, 2, 1000L, 5L, 70L, "on-1"),
            List.of(0, 2, false, 2, 900L, 5L, 70L, "on-2"),
            List.of(1, 2, true, 2, 3000L, 5L, 70L, "on-2"));
  }

  @Test
  void eachSegmentHasItsLine() {
    var rows = SizesCommand.segmentRows(ORDERS).lines();
    assertThat(rows).hasSize(6);
    assertThat(rows.get(0))
        .containsExactly(
            0,
            1,
            5L,
            60L,
            9L,
            80L,
            900L,
            true,
            "1970-01-01T00:00:01Z",
            "1970-01-01T00:00:02Z",
            null);
  }
}
