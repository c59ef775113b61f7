package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class CatchUpIT {
  private static final String TOPIC = "orders";

  private static final ProducerRecord<byte[], byte[]> RECORD =
      ProducerRecord.of(TOPIC, new byte[512 << 10]);

  /** At this limit, each record takes eight seconds, and a backlog far outlasts any wait. */
  private final ClusterFixture cluster =
      ClusterFixture.builder().brokers(3).setting("catchup.bytes.per.second", 64 << 10).start();

  private final MillraceClient client =
      MillraceClient.connect(ClientConfig.builder(cluster.bootstrap()).build());
  private final Producer<byte[], byte[]> producer =
      client.producer(ProducerConfig.builder().build());

  CatchUpIT() throws Exception {}

  @AfterEach
  void close() throws Exception {
    try (cluster;
        client) {
      producer.close();
    }
  }

  @Test
  void followerThatTheQuorumNeedsIsNotThrottled() throws Exception {
    restartThirdBrokerWithBacklog(128);

    cluster.kill(cluster.leaderOf(TOPIC, 0) == 1 ? 2 : 1);

    assertThat(producer.send(RECORD).get().offset()).isEqualTo(128);
  }

  /** The leader accepts no writes until the target has caught up. */
  @Test
  void targetOfALeadershipTransferIsNotThrottled() throws Exception {
    restartThirdBrokerWithBacklog(96); // Just within the lag that a transfer accepts.

    cluster.moveLeader(TOPIC, 0, 3);
  }

  private void restartThirdBrokerWithBacklog(int records) throws Exception {
    client.admin().createTopic(TopicSpec.builder(TOPIC).partitions(1).replicas(3).build()).get();
    cluster.stop(3);
    for (int i = 0; i < records; i++) {
      producer.send(RECORD).get();
    }
    cluster.start(3);
    cluster.await("the first entries", () -> logEndOffset(3) > 0);
  }

  private long logEndOffset(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .mapToLong(ReplicaStatus::getLogEndOffset)
        .sum();
  }
}
