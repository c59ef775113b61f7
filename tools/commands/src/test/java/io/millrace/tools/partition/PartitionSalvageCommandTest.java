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
}
