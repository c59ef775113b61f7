package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.Random;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests topics with a maximum partition size. */
@Tag("faults")
class ByteLimitIT {

  private static final String TOPIC = "capped";
  private static final int LIMIT_BYTES = 2 << 20;
  private static final int OTHER_ENTRIES_BYTES = 16 * 1024;
  private static final int VALUE_BYTES = 8 * 1024;

  private final Random random = new Random(1);
  private ClusterFixture cluster;

  @BeforeEach
  void start() throws IOException {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .setting("retention.check.interval.millis", 50)
            .setting("segment.delete.delay.millis", 1000)
            .start();
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  private MillraceClient connect() {
    return cluster.connect();
  }

  private void create(TopicSpec spec) throws Exception {
    try (MillraceClient client = connect()) {
      client.admin().createTopic(spec).get();
    }
  }

  /** Sends one record and returns the error, or null if it was stored. */
  private MillraceException send(Producer<byte[], byte[]> producer) throws Exception {
    byte[] value = new byte[VALUE_BYTES];
    random.nextBytes(value);
    try {
      producer.send(ProducerRecord.of(TOPIC, null, value)).get();
      return null;
    } catch (ExecutionException rejected) {
      return (MillraceException) rejected.getCause();
    }
  }

  private int produceUntilRejected(MillraceClient client) throws Exception {
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().deliveryTimeout(Duration.ofSeconds(10)).build())) {
      for (int acknowledged = 0; ; acknowledged++) {
        MillraceException rejection = send(producer);
        // The producer keeps retrying, so its timeout may fall between a retry and its rejection.
        if (rejection != null && rejection.outcome() == Outcome.UNKNOWN) {
          rejection = send(producer);
        }
        if (rejection != null) {
          assertThat(rejection.outcome()).isEqualTo(Outcome.NOT_DONE);
          assertThat(rejection)
              .hasMessageContaining("exceed its limit of " + LIMIT_BYTES + "; delete records");
          return acknowledged;
        }
        assertThat(acknowledged * (long) VALUE_BYTES).isLessThan(LIMIT_BYTES);
      }
    }
  }

  private boolean takesRecords(MillraceClient client) {
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().deliveryTimeout(Duration.ofSeconds(1)).build())) {
      return send(producer) == null;
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  private long endOfReading(MillraceClient client) {
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(TOPIC);
      long end = reader.endOffsets().values().iterator().next();
      long next = 0;
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ClusterFixture.WAIT_MILLIS);
      while (next < end) {
        assertThat(System.nanoTime()).as("read deadline").isLessThan(deadline);
        for (var record : reader.poll(Duration.ofMillis(500))) {
          next = record.offset() + 1;
        }
      }
      return next;
    }
  }

  private long bytes(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .mapToLong(ReplicaStatus::getBytes)
        .sum();
  }

  @Test
  void fullPartitionAcceptsWritesAgainAfterDeletion() throws Exception {
    create(
        TopicSpec.builder(TOPIC).partitions(1).replicas(3).maxPartitionBytes(LIMIT_BYTES).build());
    try (MillraceClient client = connect()) {
      int acknowledged = produceUntilRejected(client);
      assertThat(acknowledged * (long) VALUE_BYTES)
          .as("nearly all of the limit is usable")
          .isGreaterThan(LIMIT_BYTES * 9L / 10);
      for (int id : cluster.ids()) {
        assertThat(bytes(id))
            .as("bytes on broker %d, including Raft entries", id)
            .isLessThan(LIMIT_BYTES + OTHER_ENTRIES_BYTES);
      }
      assertThat(endOfReading(client)).isEqualTo(acknowledged);

      // A new leader enforces the limit immediately.
      int leader = cluster.leaderOf(TOPIC, 0);
      cluster.stop(leader);
      cluster.await("leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
      assertThat(takesRecords(client)).as("a new leader of a full partition").isFalse();
      cluster.start(leader);

      client.admin().deleteRecords(new TopicPartition(TOPIC, 0), acknowledged / 2).get();
      cluster.await("a successful write after the deletion", () -> takesRecords(client));

      produceUntilRejected(client);
      client
          .admin()
          .alterTopic(TOPIC, TopicChange.builder().maxPartitionBytes(2L * LIMIT_BYTES).build())
          .get();
      cluster.await("a successful write with the higher limit", () -> takesRecords(client));
    }
  }

  @Test
  void retentionFreesSpaceForWaitingProducer() throws Exception {
    create(
        TopicSpec.builder(TOPIC)
            .partitions(1)
            .replicas(3)
            .maxPartitionBytes(LIMIT_BYTES)
            .retention(Duration.ofSeconds(2))
            .build());
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      // The excess records are accepted once the first ones expire.
      for (int i = 0; i < 2 * LIMIT_BYTES / VALUE_BYTES; i++) {
        assertThat(send(producer)).isNull();
      }
      for (int id : cluster.ids()) {
        assertThat(bytes(id)).as("bytes on broker %d", id).isLessThan(2L * LIMIT_BYTES);
      }
    }
  }
}
