package io.millrace.transaction;

import static io.millrace.client.serialization.Serdes.string;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.cluster.replication.FormerLeader;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.TransactionMarker;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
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
                return endUnknownTransaction(leader.services(), 1).isOk();
              });

      leader.depose();

      // This ends another transaction, because a failed attempt above logs the first marker.
      assertThat(endUnknownTransaction(leader.services(), 2))
          .isInstanceOfSatisfying(
              Failure.class, error -> assertThat(error.code()).isEqualTo(ErrorCode.NOT_READY));
      leader.assertBelievesItLeads();
    }
  }

  /** The leader's log advances between the attempts, but no round trip ends during one. */
  @Test
  @Tag("faults")
  void slowLeaderAcknowledgesARepeatedMarker() throws Exception {
    var builder =
        ClusterFixture.builder()
            .brokers(3)
            .topic("orders", 1)
            .setting("failure.detection.millis", 600_000);
    try (var cluster = builder.start();
        var client = cluster.connect();
        var producer = client.producer(string(), string())) {
      Callable<Status> attempt =
          () -> {
            producer.send(ProducerRecord.of("orders", "behind the last attempt")).join();
            int leader = cluster.leaderOf("orders", 0);
            cluster.isolate(leader);
            Status status =
                endUnknownTransaction(BrokerInternals.servicesOf(cluster.broker(leader)), 1);
            cluster.heal();
            return status;
          };

      assertThat(attempt.call().isOk()).isFalse();
      await().until(attempt, Status::isOk);
    }
  }

  private static Status endUnknownTransaction(BrokerServices broker, long number) {
    var partition =
        broker.partitions().find(broker.metadataGroup().state().topic("orders").id(), 0);
    var marker = TransactionMarker.newBuilder().setProducerId(7).setNumber(number).setCommit(true);
    return ((Participant) partition.transactions()).end(marker.build()).join();
  }
}
