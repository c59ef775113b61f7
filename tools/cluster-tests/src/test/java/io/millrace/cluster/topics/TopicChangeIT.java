package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Changes to the fsync policy and the record size limit of a topic that is in use. */
class TopicChangeIT {

  private static final String TOPIC = "events";
  private static final TopicPartition PARTITION = new TopicPartition(TOPIC, 0);

  private ClusterFixture cluster;
  private MillraceClient client;

  @BeforeEach
  void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(3).start();
    client = cluster.connect();
  }

  @AfterEach
  void stop() throws IOException {
    client.close(Duration.ZERO);
    cluster.close();
  }

  @Test
  void changeToAlwaysAlsoProtectsTheEarlierRecords() throws IOException {
    client.admin().createTopic(topic().fsync(FsyncPolicy.OS).build()).join();
    Producer<byte[], byte[]> producer = client.producer();
    assertThat(send(producer, 10).join().fsync()).isEqualTo(FsyncPolicy.OS);

    alter(TopicChange.builder().fsync(FsyncPolicy.ALWAYS));
    long last =
        await()
            .until(() -> send(producer, 10).join(), ack -> ack.fsync() == FsyncPolicy.ALWAYS)
            .offset();
    losePowerAndRestart();

    assertThat(latestOffset()).isEqualTo(last + 1);
  }

  @Test
  void replicaRemembersThatItSkippedFsyncs() throws IOException {
    client.admin().createTopic(topic().build()).join();
    await().until(() -> replica(1).getLastIndex() > 0);
    cluster.stop(1); // Writes a metadata checkpoint, which says fsync=always.
    cluster.start(1);
    alter(TopicChange.builder().fsync(FsyncPolicy.OS));
    awaitFsyncOs(1);
    cluster.powerLoss();

    // Alone, the broker knows only the checkpoint.
    cluster.start(1);

    await().until(() -> replica(1).getReason().contains("before the log was fsynced"));
  }

  private void awaitFsyncOs(int broker) {
    await().until(() -> replica(broker).getFsync().name().equals("FSYNC_OS"));
  }

  @Test
  void runningProducerLearnsOfARaisedSizeLimit() {
    client.admin().createTopic(topic().maxRecordBytes(10_000).build()).join();
    try (MillraceClient other = cluster.connect()) {
      Producer<byte[], byte[]> producer = other.producer();
      assertThatThrownBy(send(producer, 50_000)::join)
          .hasCauseInstanceOf(RecordTooLargeException.class);

      alter(TopicChange.builder().maxRecordBytes(100_000));

      await()
          .ignoreException(CompletionException.class)
          .until(() -> send(producer, 50_000).join().offset() == 0);
    }
  }

  @Test
  void loweredSizeLimitRejectsOnlyTheLargeRecords() {
    client.admin().createTopic(topic().build()).join();
    try (MillraceClient other = cluster.connect()) {
      var batching = ProducerConfig.builder().linger(Duration.ofMillis(200)).build();
      Producer<byte[], byte[]> unaware = other.producer(batching);
      send(unaware, 50_000).join();
      // A broker applies both together, and its status shows only the policy.
      alter(TopicChange.builder().maxRecordBytes(2000).fsync(FsyncPolicy.OS));
      cluster.ids().forEach(this::awaitFsyncOs);

      var small = IntStream.range(0, 20).mapToObj(i -> send(unaware, 1000)).toList();
      var large = send(unaware, 50_000);

      small.forEach(CompletableFuture::join);
      assertThatThrownBy(large::join).hasCauseInstanceOf(RecordTooLargeException.class);
    }
  }

  private static TopicSpec.Builder topic() {
    return TopicSpec.builder(TOPIC).partitions(1).replicas(3);
  }

  private void alter(TopicChange.Builder change) {
    client.admin().alterTopic(TOPIC, change.build()).join();
  }

  private static CompletableFuture<RecordMetadata> send(
      Producer<byte[], byte[]> producer, int bytes) {
    return producer.send(ProducerRecord.of(TOPIC, null, new byte[bytes]));
  }

  private void losePowerAndRestart() throws IOException {
    client.close();
    cluster.powerLoss();
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    client = cluster.connect();
    await().until(() -> cluster.leaderOf(TOPIC, 0) != 0);
  }

  private long latestOffset() {
    return client
        .admin()
        .listOffsets(List.of(PARTITION), OffsetSpec.latest())
        .join()
        .get(PARTITION)
        .offset();
  }

  private ReplicaStatus replica(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .findFirst()
        .orElse(ReplicaStatus.getDefaultInstance());
  }
}
