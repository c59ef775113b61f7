package io.millrace.cluster.membership;

import static io.millrace.cluster.membership.RecoveryIT.connect;
import static io.millrace.cluster.membership.RecoveryIT.get;
import static io.millrace.cluster.membership.RecoveryIT.of;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.ReplicaRole;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests unsafe recovery from a survivor that is outdated or was never a voter. */
@Tag("faults")
class OldSurvivorIT {

  private static final String TOPIC = "orders";

  /**
   * The survivor missed elections and metadata changes. A client that saw those higher terms and
   * indexes must still accept it as the leader.
   */
  @Test
  void clientsWithNewerMetadataFindSurvivor() throws Exception {
    try (ClusterFixture cluster =
        ClusterFixture.builder().brokers(3).stableLeaders(false).start()) {
      try (MillraceClient client = cluster.connect();
          Producer<byte[], byte[]> producer = client.producer()) {
        Admin admin = client.admin();
        get(admin.createTopic(TopicSpec.of(TOPIC, 1, 3)));
        send(producer);
        cluster.isolate(1);
        for (int i = 0; i < 6; i++) {
          moveLeader(cluster, i % 2 == 0 ? 2 : 3);
          send(producer);
        }
        for (int i = 0; i < 20; i++) {
          get(admin.createTopic(TopicSpec.of("unknown-to-1-" + i, 1, 1)));
        }
        long seen = cluster.broker(2).metadata().state().index();
        cluster.kill(2);
        cluster.kill(3);
        cluster.heal();
        try (MillraceClient operator = connect(cluster, 1)) {
          recover(operator.admin(), cluster, 1, "", 2, 3);
          assertThat(cluster.broker(1).metadata().state().index()).isGreaterThan(seen);
          recover(operator.admin(), cluster, 1, TOPIC, 2, 3);
        }
        send(producer);
        get(admin.createTopic(TopicSpec.of("later", 1, 1)));
      }
    }
  }

  /** Brokers that join later are metadata learners, with a full copy of the log. */
  @Test
  void recoversMetadataFromLearners() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start()) {
      cluster.join(4);
      cluster.join(5);
      try (MillraceClient client = connect(cluster, 4)) {
        get(client.admin().createTopic(TopicSpec.of("before", 1, 1)));
        cluster.await(
            "metadata on all",
            () ->
                List.of(4, 5).stream()
                    .allMatch(id -> cluster.broker(id).metadata().state().topic("before") != null));
      }
      List.of(1, 2, 3).forEach(cluster::kill);
      try (MillraceClient client = connect(cluster, 4)) {
        Admin admin = client.admin();
        Awaitility.await().until(() -> BrokerInternals.metadataLeader(cluster.broker(4)) == 0);
        int chosen = recover(admin, cluster, 4, "", 1, 2, 3);
        get(admin.createTopic(TopicSpec.of(TOPIC, 1, 1)));
        for (int id : List.of(4, 5)) {
          cluster.await(
              "metadata on broker " + id,
              () -> cluster.broker(id).metadata().state().topic(TOPIC) != null);
        }
        assertThat(cluster.broker(chosen).metadata().state().metadataGroup().voters())
            .as("number of voters is unchanged")
            .hasSize(3);
      }
    }
  }

  /** Recovers a Raft group and returns the chosen broker. */
  private static int recover(
      Admin admin, ClusterFixture cluster, int asked, String topic, Integer... lost)
      throws Exception {
    RecoverGroupResponse shown =
        get(ClusterOperations.of(admin).recoverGroup(asked, of(topic, "")));
    get(
        ClusterOperations.of(admin)
            .recoverGroup(shown.getChosen(), of(topic, cluster.clusterId(), lost)));
    return shown.getChosen();
  }

  private static void send(Producer<byte[], byte[]> producer) throws Exception {
    get(producer.send(ProducerRecord.of(TOPIC, null, new byte[100])));
  }

  private static void moveLeader(ClusterFixture cluster, int to) throws Exception {
    UUID topic = cluster.broker(to).metadata().state().topic(TOPIC).id();
    Awaitility.await()
        .pollInterval(Duration.ofMillis(200))
        .until(
            () -> {
              BrokerInternals.moveLeader(
                  cluster.broker(5 - to), topic, 0, to); // Rejected while the target lags.
              return cluster.broker(to).replicaStatus().stream()
                  .anyMatch(
                      r -> r.getTopic().equals(TOPIC) && r.getRole() == ReplicaRole.ROLE_LEADER);
            });
  }
}
