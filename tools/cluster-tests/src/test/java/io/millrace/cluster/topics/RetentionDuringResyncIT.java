package io.millrace.cluster.topics;

import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Resyncs of a follower whose missing entries the leader has deleted. */
@Tag("faults")
class RetentionDuringResyncIT {
  private static final TopicPartition PARTITION = new TopicPartition("t", 0);

  /** A follower that truncates its log right after a resync truncates more than the leader. */
  @Test
  void followerCatchesUp() throws Exception {
    // Rare heartbeats let the follower truncate before the leader retries.
    try (var cluster =
            ClusterFixture.builder()
                .setting("raft.election.timeout.millis", 8000)
                .setting("retention.check.interval.millis", 50)
                .setting("resync.bytes.per.second", 1 << 20)
                .start();
        var client = cluster.connect()) {
      client
          .admin()
          .createTopic(TopicSpec.builder("t").partitions(1).replicas(3).segmentBytes(65536).build())
          .join();
      var producer = client.producer();
      produce(producer, 1);
      int leader = cluster.leaderOf("t", 0);
      int follower = leader == 3 ? 2 : 3;
      await(cluster, follower, "the first record", r -> r.getLogEndOffset() == 1);
      cluster.kill(follower);
      produce(producer, 19);
      client.admin().deleteRecords(PARTITION, 18).join();
      await(cluster, leader, "truncation", r -> r.getFirstIndex() > 15);
      produce(producer, 80);

      cluster.start(follower);
      await(cluster, follower, "a partial copy", r -> r.getResync().getCopiedBytes() > 1 << 20);
      client.admin().deleteRecords(PARTITION, 30).join();
      await(cluster, follower, "the resync", r -> r.getRecovery().contains("repaired after"));
      produce(producer, 1);

      await(cluster, follower, "the last record", r -> r.getHighWatermark() == 101);
    }
  }

  /** The leader loses its majority when the follower stops to resync. */
  @Test
  void followerCatchesUpWhileTheThirdBrokerIsDown() throws Exception {
    try (var cluster =
            ClusterFixture.builder().setting("retention.check.interval.millis", 50).start();
        var client = cluster.connect()) {
      client
          .admin()
          .createTopic(TopicSpec.builder("t").partitions(1).replicas(3).segmentBytes(65536).build())
          .join();
      var producer = client.producer();
      produce(producer, 1);
      await(cluster, 2, "the first record", r -> r.getLogEndOffset() == 1);
      cluster.kill(2);
      produce(producer, 19);
      client.admin().deleteRecords(PARTITION, 18).join();
      await(cluster, 3, "truncation", r -> r.getFirstIndex() > 15);

      cluster.kill(1);
      cluster.start(2);

      await(cluster, 2, "the resync", r -> r.getRecovery().contains("repaired after"));
      produce(producer, 1);
      await(cluster, 2, "the last record", r -> r.getHighWatermark() == 21);
    }
  }

  private static void produce(Producer<byte[], byte[]> producer, int count) {
    for (int i = 0; i < count; i++) {
      producer.send(ProducerRecord.of("t", new byte[60_000])).join();
    }
  }

  private static void await(
      ClusterFixture cluster, int broker, String event, Predicate<ReplicaStatus> condition) {
    cluster.await(
        event,
        () ->
            cluster.broker(broker).replicaStatus().stream()
                .filter(r -> r.getTopic().equals("t"))
                .anyMatch(condition));
  }
}
