package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.Broker;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.Gauge;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Stops many Raft groups with requests in flight. Their shared peer connections must stay open. */
@Tag("faults")
class TopicDeletionIT {

  private static final int PARTITIONS = 60;

  /** Two from each broker to each other. */
  private static final int LINKS = 12;

  @TempDir Path directory;

  private ClusterFixture cluster;

  @BeforeEach
  void start() throws Exception {
    cluster = ClusterFixture.builder().brokers(3).directory(directory).start();
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  @Test
  void keepsConnectionsWhenManyGroupsStop() throws Exception {
    // Creating a topic waits for 60 elections, which can outlast the default request timeout.
    var config =
        ClientConfig.builder(cluster.bootstrap())
            .requestTimeout(Duration.ofMillis(ClusterFixture.WAIT_MILLIS));
    try (MillraceClient client = MillraceClient.connect(config.build())) {
      cluster.await(
          "all brokers connected", () -> accepted(client) >= LINKS + cluster.ids().size());
      long before = accepted(client);

      for (int round = 0; round < 2; round++) {
        String topic = "passing-" + round;
        client.admin().createTopic(TopicSpec.of(topic, PARTITIONS, 3)).get();
        client.admin().deleteTopic(topic).get();
        cluster.await("removal of all replicas of " + topic, this::onlyMetadataIsLeft);
      }

      assertThat(accepted(client)).as("connections that brokers accepted").isEqualTo(before);
    }
  }

  /** Connections that all brokers have accepted so far, those of this client included. */
  private long accepted(MillraceClient client) {
    return cluster.ids().stream()
        .map(id -> ClusterOperations.of(client.admin()).brokerStatus(id).join())
        .flatMap(status -> status.getGaugesList().stream())
        .filter(gauge -> gauge.getName().equals("millrace.connections.accepted"))
        .mapToLong(Gauge::getUsed)
        .sum();
  }

  private boolean onlyMetadataIsLeft() {
    return cluster.ids().stream()
        .map(cluster::broker)
        .map(Broker::replicaStatus)
        .allMatch(replicas -> replicas.size() == 1);
  }
}
