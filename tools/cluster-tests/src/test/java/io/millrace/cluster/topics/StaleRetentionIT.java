package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** A restarted broker does not delete records by the settings in an old metadata checkpoint. */
class StaleRetentionIT {

  private static final String TOPIC = "events";
  private static final long OLD_LIMIT_BYTES = 2 << 20;
  private static final int RECORD_BYTES = 100_000;
  private static final int CHECK_MILLIS = 100;

  @Test
  void retentionWaitsUntilTheMetadataHasCaughtUp() throws IOException {
    var builder =
        ClusterFixture.builder()
            .setting("retention.check.interval.millis", CHECK_MILLIS)
            // A periodic checkpoint, which has a random phase, would replace the old one.
            .setting("checkpoint.interval.millis", 3_600_000);
    try (ClusterFixture cluster = builder.start()) {
      int holder = createTopicAndCheckpoint(cluster);
      try (MillraceClient client = cluster.connect()) {
        var unlimited = TopicChange.builder().retentionBytes(0).build();
        client.admin().alterTopic(TOPIC, unlimited).join();
        await().until(() -> retentionBytes(cluster, holder) == 0);
        var producer = client.producer();
        for (long sent = 0; sent < 2 * OLD_LIMIT_BYTES; sent += RECORD_BYTES) {
          producer.send(ProducerRecord.of(TOPIC, null, new byte[RECORD_BYTES])).join();
        }
      }
      cluster.powerLoss();

      // Alone, the broker can lead the partition, but cannot learn what the metadata has committed.
      cluster.start(holder);
      await().until(() -> ledPartition(cluster, holder).isPresent());
      assertThat(retentionBytes(cluster, holder)).isEqualTo(OLD_LIMIT_BYTES);

      await()
          .during(Duration.ofMillis(10 * CHECK_MILLIS))
          .failFast(() -> logStartOffset(cluster, holder) > 0)
          .until(() -> logStartOffset(cluster, holder) == 0);
    }
  }

  /** Returns the broker with the only replica. Its clean restart writes the checkpoint. */
  private static int createTopicAndCheckpoint(ClusterFixture cluster) throws IOException {
    try (MillraceClient client = cluster.connect()) {
      var topic =
          TopicSpec.builder(TOPIC).partitions(1).replicas(1).retentionBytes(OLD_LIMIT_BYTES);
      client.admin().createTopic(topic.build()).join();
    }
    int holder = await().until(() -> cluster.leaderOf(TOPIC, 0), leader -> leader != 0);
    cluster.stop(holder);
    cluster.start(holder);
    await().until(() -> ledPartition(cluster, holder).isPresent());
    return holder;
  }

  private static long retentionBytes(ClusterFixture cluster, int broker) {
    return cluster.broker(broker).metadata().state().topic(TOPIC).settings().getRetentionBytes();
  }

  private static long logStartOffset(ClusterFixture cluster, int broker) {
    return ledPartition(cluster, broker).orElseThrow().getLogStartOffset();
  }

  private static Optional<ReplicaStatus> ledPartition(ClusterFixture cluster, int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .filter(replica -> replica.getRole() == ReplicaRole.ROLE_LEADER)
        .findFirst();
  }
}
