package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.cluster.replication.FormerLeader;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.TransactionMarker;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

class ParticipantIT {

  /**
   * The transaction may have begun at the successor. After a success, the coordinator would stop
   * sending the marker, although the transaction is still open there.
   */
  @Test
  void deposedLeaderDoesNotAcknowledgeTheMarkerOfAnUnknownTransaction() throws IOException {
    try (var leader = new FormerLeader(ClusterFixture.builder(), List.of("orders"))) {
      await("a real leader acknowledges the marker")
          .until(
              () -> {
                leader.elect();
                return endUnknownTransaction(leader).isOk();
              });

      leader.depose();

      assertThat(endUnknownTransaction(leader))
          .isInstanceOfSatisfying(
              Failure.class, error -> assertThat(error.code()).isEqualTo(ErrorCode.NOT_READY));
      leader.assertBelievesItLeads();
    }
  }

  private static Status endUnknownTransaction(FormerLeader leader) {
    var partition = leader.services().partitions().find(leader.groupOf("orders").topicId(), 0);
    var marker = TransactionMarker.newBuilder().setProducerId(7).setNumber(1).setCommit(true);
    return ((Participant) partition.transactions()).end(marker.build()).join();
  }
}
