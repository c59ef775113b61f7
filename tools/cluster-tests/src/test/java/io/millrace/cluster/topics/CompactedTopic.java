package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** A compacted topic with one partition, and a map of the values that it must hold. */
final class CompactedTopic {

  final String name;
  final TopicPartition partition;
  final Map<String, String> expected = new HashMap<>();
  final Producer<String, String> producer;
  long endOffset;

  private final ClusterFixture cluster;
  private final MillraceClient client;
  private final UUID id;
  private final Random random = new Random(1);

  CompactedTopic(ClusterFixture cluster, MillraceClient client, TopicSpec.Builder spec) {
    this.cluster = cluster;
    this.client = client;
    TopicDescription topic = client.admin().createTopic(spec.build()).join();
    name = topic.name();
    id = topic.id();
    partition = new TopicPartition(name, 0);
    producer = client.producer(Serdes.string(), Serdes.string());
  }

  /**
   * Writes 100-byte values to random keys in {@code [firstKey, endKey)}. A tenth are tombstones.
   */
  void update(int count, int firstKey, int endKey) {
    var acks = new ArrayDeque<CompletableFuture<RecordMetadata>>();
    for (int i = 0; i < count; i++) {
      String key = "key-" + random.nextInt(firstKey, endKey);
      String value = random.nextInt(10) == 0 ? null : (1_000_000_000 + endOffset) + "x".repeat(90);
      expected.compute(key, (same, old) -> value);
      endOffset++;
      acks.add(producer.send(ProducerRecord.of(name, key, value)));
      if (acks.size() > 20_000) {
        acks.remove().join();
      }
    }
    acks.forEach(CompletableFuture::join);
  }

  List<ConsumerRecord<String, String>> read() {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    var config = ReaderConfig.builder().dataLossPolicy(DataLossPolicy.FAIL).build();
    long start = System.nanoTime();
    try (var reader = client.reader(config, Serdes.string(), Serdes.string())) {
      reader.assignAll(name);
      while (reader.position(partition) < endOffset) {
        assertThat(Duration.ofNanos(System.nanoTime() - start))
            .as(reader::health)
            .isLessThan(Duration.ofMillis(ClusterFixture.WAIT_MILLIS));
        records.addAll(reader.poll(Duration.ofMillis(200)));
      }
    }
    return records;
  }

  void assertLatestValues() {
    Map<String, String> table = new HashMap<>();
    read().forEach(record -> table.compute(record.key(), (key, old) -> record.value()));
    assertThat(table).isEqualTo(expected);
  }

  /** Waits until the running brokers have compacted all records and deleted their old segments. */
  void awaitCompacted() {
    awaitAll(
        "compaction",
        r ->
            r.getCompacted().getEndOffset() == endOffset
                && r.getFirstIndex() > 1
                && r.getSegments() == 1);
    awaitAll("deleted segments", r -> r.getBytes() - r.getCompacted().getBytes() < 20_000);
  }

  void awaitAll(String event, Predicate<ReplicaStatus> condition) {
    cluster.ids().stream()
        .filter(cluster::isRunning)
        .forEach(broker -> await(broker, event, condition));
  }

  void await(int broker, String event, Predicate<ReplicaStatus> condition) {
    cluster.await(event + " on broker " + broker, () -> condition.test(status(broker)));
  }

  ReplicaStatus status(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(r -> r.getTopic().equals(name))
        .findFirst()
        .orElse(ReplicaStatus.getDefaultInstance());
  }

  /** Waits until all replicas have the same compacted records. */
  void awaitEqualFiles() {
    awaitAll("all records", r -> r.getHighWatermark() == endOffset);
    cluster.await(
        "equal digests",
        () ->
            cluster.ids().stream()
                    .map(broker -> status(broker).getCompacted().getDigest())
                    .distinct()
                    .count()
                == 1);
  }

  int leader() {
    return cluster.leaderOf(name, 0);
  }

  Path directory(int broker) {
    return cluster.dataDirectory(broker).resolve("topics").resolve(id + "-0");
  }

  long diskBytes(int broker) {
    return Stream.of(directory(broker).toFile().listFiles()).mapToLong(File::length).sum();
  }
}
