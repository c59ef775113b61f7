package io.millrace.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.backup.message.Cut;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.common.RejectedException;
import io.millrace.cluster.replication.FormerLeader;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;

class LocalCutIT {

  /** Otherwise a backup would lack the records that the successor has acknowledged. */
  @Test
  void leavesOutTheGroupsOfADeposedLeader() throws IOException {
    try (var leader = new FormerLeader(ClusterFixture.builder(), List.of("orders"))) {
      await("a real leader captures both groups")
          .until(
              () -> {
                leader.elect();
                return capture(leader.services());
              },
              cut -> cut.hasMetadata() && cut.getReplicasCount() == 1);

      leader.depose();
      Cut cut = capture(leader.services());

      assertThat(cut.getReplicasList()).isEmpty();
      assertThat(cut.hasMetadata()).isFalse();
      leader.assertBelievesItLeads();
    }
  }

  /** Starts again if the pause expires on a busy machine. */
  private static Cut capture(BrokerServices broker) {
    return await()
        .ignoreException(RejectedException.class)
        .until(
            () -> {
              LocalCut cut = new LocalCut(broker, false);
              cut.capture().join();
              return Cut.parseFrom(cut.captured());
            },
            Objects::nonNull);
  }
}
