package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.protocol.message.ReplicaStatus;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(180)
class CatchUpIT {
  private static final String TOPIC = "orders";
  private static final long WAIT_MILLIS = 60_000;

  /** At the configured limit, this backlog would take over ten minutes. */
  private static final int RECORDS = 128;

  private static final int RECORD_BYTES = 512 << 10;

  @Test
  void followerThatTheQuorumNeedsIsNotThrottled() throws Exception {
    try (var cluster =
            EmbeddedCluster.builder()
                .brokers(3)
                .setting("catchup.bytes.per.second", 64 << 10)
                .start();
        var client = MillraceClient.connect(ClientConfig.builder(cluster.bootstrap()).build());
        var producer = client.producer(ProducerConfig.builder().build())) {
      client.admin().createTopic(TopicSpec.builder(TOPIC).partitions(1).replicas(3).build()).get();
      cluster.stop(3);
      ProducerRecord<byte[], byte[]> record = ProducerRecord.of(TOPIC, new byte[RECORD_BYTES]);
      for (int i = 0; i < RECORDS; i++) {
        producer.send(record).get();
      }
      cluster.start(3);
      cluster.await("the first entries", WAIT_MILLIS, () -> logEndOffset(cluster, 3) > 0);

      cluster.kill(cluster.leaderOf(TOPIC, 0) == 1 ? 2 : 1);

      assertThat(producer.send(record).get().offset()).isEqualTo(RECORDS);
    }
  }

  private static long logEndOffset(EmbeddedCluster cluster, int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .mapToLong(ReplicaStatus::getLogEndOffset)
        .sum();
  }
}
