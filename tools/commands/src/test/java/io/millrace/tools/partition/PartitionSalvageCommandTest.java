package io.millrace.tools.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.PartitionSalvageResponse;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PartitionSalvageCommandTest {

  private static final PartitionSalvageResponse WAITS =
      PartitionSalvageResponse.newBuilder().setWaiting(true).build();
  private static final PartitionSalvageResponse WAITS_NOT =
      PartitionSalvageResponse.getDefaultInstance();

  @Test
  void requiresConfirmationFromEveryWaitingReplica() {
    Map<Integer, PartitionSalvageResponse> plans = Map.of(1, WAITS, 2, WAITS_NOT, 3, WAITS);

    assertThat(PartitionSalvageCommand.notAcceptedBy(plans, Map.of(1, WAITS, 3, WAITS))).isEmpty();
    assertThat(PartitionSalvageCommand.notAcceptedBy(plans, Map.of(1, WAITS, 3, WAITS_NOT)))
        .containsExactly(3);
    assertThat(PartitionSalvageCommand.notAcceptedBy(plans, Map.of()))
        .containsExactlyInAnyOrder(1, 3);
  }

  @Test
  void longerLogOfAnEarlierTermIsNotKept() {
    var damaged = WAITS.toBuilder().setKeptNextOffset(2528).setKeptLastTerm(5).build();
    var deposed = WAITS_NOT.toBuilder().setKeptNextOffset(3000).setKeptLastTerm(4).build();

    var loss = PartitionSalvageCommand.Loss.of(Map.of(1, deposed, 2, damaged));

    assertThat(loss.keptNextOffset()).isEqualTo(2528);
  }

  @Test
  void recordsOfAHealthyReplicaAreKept() {
    var truncated = WAITS.toBuilder().setKeptNextOffset(2528).setKnownNextOffset(2600).build();
    var healthy = WAITS_NOT.toBuilder().setKeptNextOffset(3000).build();

    var loss = PartitionSalvageCommand.Loss.of(Map.of(1, healthy, 2, truncated));

    assertThat(loss.text()).isEqualTo("3000 and later, if there were any");
    assertThat(PartitionSalvageCommand.Loss.of(Map.of(1, healthy))).isNull();
  }
}
