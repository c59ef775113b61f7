package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Compacted topics on a cluster: reading them, deleting from them, and repairing their replicas.
 */
class CompactionIT {

  @TempDir static Path directory;

  private static ClusterFixture cluster;
  private static MillraceClient client;

  @BeforeAll
  static void start() throws IOException {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .kafka()
            .setting("retention.check.interval.millis", 100)
            .setting("segment.delete.delay.millis", 500)
            .setting("scrub.interval.millis", 1000)
            .start();
    client = cluster.connect();
  }

  @AfterAll
  static void stop() throws IOException {
    client.close();
    cluster.close();
  }

  @Test
  void recordWithoutAKeyFailsAlone() {
    client
        .admin()
        .createTopic(
            TopicSpec.builder("neighbours")
                .partitions(1)
                .cleanupPolicy(CleanupPolicy.COMPACT)
                .build())
        .join();
    var config = ProducerConfig.builder().linger(Duration.ofMinutes(1)).build();
    try (var producer = client.producer(config, Serdes.string(), Serdes.string())) {
      var before = producer.send(ProducerRecord.of("neighbours", "a", "value"));
      var keyless = producer.send(ProducerRecord.of("neighbours", "value"));
      var after = producer.send(ProducerRecord.of("neighbours", "b", "value"));
      producer.flush();

      assertThatThrownBy(keyless::join).hasMessageContaining("which a compacted topic requires");
      assertThat(before.join().offset()).isZero();
      assertThat(after.join().offset()).isOne();
    }
  }

  @Test
  void recordWithoutAKeyFailsAloneIfTheTopicHasJustBecomeCompacted() {
    client.admin().createTopic(TopicSpec.builder("altered").partitions(1).build()).join();
    var config = ProducerConfig.builder().linger(Duration.ofMinutes(1)).build();
    try (var other = cluster.connect();
        var producer = other.producer(config, Serdes.string(), Serdes.string())) {
      producer.send(ProducerRecord.of("altered", "first", "value"));
      producer.flush();
      var before = producer.send(ProducerRecord.of("altered", "a", "value"));
      var keyless = producer.send(ProducerRecord.of("altered", "value"));
      var after = producer.send(ProducerRecord.of("altered", "b", "value"));
      var compact = TopicChange.builder().cleanupPolicy(CleanupPolicy.COMPACT).build();
      client.admin().alterTopic("altered", compact).join();
      Map<String, Object> settings = Map.of("bootstrap.servers", cluster.kafkaBootstrapServers());
      try (var probe =
          new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
        var record =
            new org.apache.kafka.clients.producer.ProducerRecord<String, String>(
                "altered", "probe");
        cluster.await(
            "the leader to require keys",
            () -> catchThrowable(() -> probe.send(record).get()) instanceof ExecutionException);
      }
      producer.flush();

      assertThatThrownBy(keyless::join).hasMessageContaining("which a compacted topic requires");
      assertThat(after.join().offset()).isEqualTo(before.join().offset() + 1);
    }
  }

  @Test
  void keepsTheLatestValuesAndThenDropsTombstones() {
    CompactedTopic topic = compacted("latest");
    topic.assertLatestValues();
    var records = topic.read();
    assertThat(records).hasSize(200).anyMatch(record -> record.value() == null);
    var first = records.get(0);
    assertThat(offset(topic, OffsetSpec.earliest())).isZero();
    assertThat(offset(topic, OffsetSpec.atTime(first.timestampMillis())))
        .isEqualTo(first.offset())
        .isPositive();
    assertThatThrownBy(() -> topic.producer.send(ProducerRecord.of("latest", "no key")).join())
        .hasMessageContaining("which a compacted topic requires");

    run("topic", "alter", "latest", "--tombstone-retention", "1ms");
    topic.awaitAll(
        "expired tombstones", r -> r.getCompacted().getRecords() == topic.expected.size());
    topic.assertLatestValues();
    cluster.await("free space", () -> topic.diskBytes(1) < 50_000);
    assertThat(run("topic", "sizes", "latest")).contains("compactedBelow");
    assertThat(run("partition", "verify", "latest")).contains("equal");
  }

  @Test
  void aConsumerGroupCommitsAcrossGapsWithinItsCredit() {
    CompactedTopic topic = compacted("group");
    var config =
        ConsumerConfig.builder("g", "group")
            .start(OffsetSpec.earliest())
            .dataLossPolicy(DataLossPolicy.FAIL)
            .prefetch(7)
            .build();
    List<Long> offsets = new ArrayList<>();
    try (var consumer = client.consumer(config)) {
      cluster.await(
          "no lag",
          () -> {
            var records = consumer.poll(Duration.ofMillis(100));
            assertThat(records).hasSizeLessThanOrEqualTo(7);
            records.forEach(record -> offsets.add(record.offset()));

            if (offsets.isEmpty()) {
              return false;
            }
            var lag =
                client.admin().groups().describe("g").join().partitions().get(topic.partition);
            return lag != null && lag.lagRecords() == 0;
          });
    }
    assertThat(offsets).isEqualTo(topic.read().stream().map(ConsumerRecord::offset).toList());
  }

  @Test
  void aKafkaConsumerReadsAcrossGapsIntoTheSegments() {
    CompactedTopic topic = compacted("kafka");
    run("topic", "alter", "kafka", "--max-compaction-lag", "0");
    topic.update(10, 200, 1_000_000);
    var partition = new org.apache.kafka.common.TopicPartition("kafka", 0);
    Map<String, Object> config = Map.of("bootstrap.servers", cluster.kafkaBootstrapServers());
    List<String> read = new ArrayList<>();
    try (var consumer =
        new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(List.of(partition));
      consumer.seek(partition, 1);
      cluster.await(
          "the last record",
          () -> {
            consumer
                .poll(Duration.ofMillis(100))
                .forEach(r -> read.add(r.offset() + r.key() + r.value()));
            return consumer.position(partition) == topic.endOffset;
          });
    }
    assertThat(read)
        .isEqualTo(topic.read().stream().map(r -> r.offset() + r.key() + r.value()).toList());
  }

  @Test
  void deletionAndRetentionApplyToCompactedRecords() {
    CompactedTopic topic = compacted("expiring");
    client.admin().deleteRecords(topic.partition, 3000).join();
    assertThat(topic.read()).hasSize(100);

    // As in Kafka, the retention time is stored, but applies only once the policy includes delete.
    TopicChange change = TopicChange.builder().retention(Duration.ofSeconds(1)).build();
    assertThat(client.admin().alterTopic("expiring", change).join().settings())
        .doesNotContainKey("retention-time");
    assertThat(topic.read()).hasSize(100);
    run("topic", "alter", "expiring", "--cleanup-policy", "compact,delete", "--force");
    topic.awaitAll(
        "expiry",
        r -> r.getLogStartOffset() == topic.endOffset && r.getCompacted().getBytes() == 0);
  }

  @Test
  void aCorruptFileOnTheLeaderIsReplacedWithoutLoss() throws IOException {
    CompactedTopic topic = compacted("corrupt");
    int leader = topic.leader();
    flip(topic.directory(leader).resolve("compacted"));

    topic.assertLatestValues();
    topic.await(leader, "repair", r -> r.getRecovery().contains("repaired after"));
    topic.awaitEqualFiles();
  }

  @Test
  void aReplicaThatMissedDeletionsResyncs() throws IOException {
    CompactedTopic topic = compacted("lagging");
    client
        .admin()
        .alterTopic(
            "lagging", TopicChange.builder().tombstoneRetention(Duration.ofMillis(1)).build())
        .join();
    int follower = topic.leader() % 3 + 1;
    cluster.stop(follower);
    try {
      checkOfflineTools(topic.directory(follower));
      topic.update(20_000, 50, 100_000); // The file needs several responses.
      topic.awaitCompacted();
      topic.awaitAll("expired tombstones", r -> r.getCompacted().getTombstones() == 0);
    } finally {
      cluster.start(follower);
    }

    topic.awaitEqualFiles();
    assertThat(topic.status(follower).getRecovery()).contains("repaired after");
    topic.assertLatestValues();
  }

  private static void checkOfflineTools(Path replica) throws IOException {
    var terminal = new TestTerminal(directory);
    assertThat(terminal.run("log", "dump", "--records", "--annotate", replica.toString()).out())
        .contains("key-7");
    flip(replica.resolve("compacted"));
    assertThat(new TestTerminal(directory).run("log", "dump", replica.toString()).exitCode())
        .isEqualTo(1);
    flip(replica.resolve("compacted"));
    assertThat(new TestTerminal(directory).run("log", "dump", replica.toString()).exitCode())
        .isZero();
  }

  @Test
  @Tag("faults")
  void oneIntactFileRepairsTheOthersWithoutALeader() throws IOException {
    CompactedTopic topic = compacted("two-lost");
    Files.delete(topic.directory(1).resolve("compacted"));
    flip(topic.directory(2).resolve("compacted"));

    topic.await(1, "repair", r -> r.getRecovery().contains("repaired after"));
    topic.await(2, "repair", r -> r.getRecovery().contains("repaired after"));
    topic.awaitEqualFiles();
    topic.assertLatestValues();
  }

  @Test
  @Tag("faults")
  void losingTheOnlyFileNeedsAnOperator() throws IOException {
    var topic = new CompactedTopic(cluster, client, spec("single").replicas(1));
    topic.update(3000, 0, 100);
    int broker = topic.leader();
    topic.await(
        broker,
        "compaction",
        r -> r.getCompacted().getEndOffset() == 3000 && r.getBytes() < 20_000);
    flip(topic.directory(broker).resolve("compacted"));
    topic.await(broker, "a waiting repair", r -> r.getResync().getStep().contains("operator"));

    assertThat(run("partition", "salvage", "single/0", "--accept-loss-from", "0"))
        .contains("0 to 2999");
    topic.await(broker, "salvage", r -> r.getLeader() != 0 && r.getLogStartOffset() == 3000);
    topic.expected.clear();
    topic.update(3000, 0, 100);
    topic.await(broker, "compaction", r -> r.getCompacted().getEndOffset() == 6000);
    topic.assertLatestValues();
  }

  @Test
  @Tag("faults")
  void compactionFreesFullDisks() throws IOException {
    Map<Integer, SimulatedDisk> disks = new HashMap<>();
    for (int id = 1; id <= 3; id++) {
      disks.put(id, new SimulatedDisk(id));
      disks.get(id).capacity(16 << 20);
    }
    try (var small = ClusterFixture.builder().brokers(3).disks(disks::get).start();
        var smallClient = MillraceClient.connect(small.bootstrapServers())) {
      var topic =
          new CompactedTopic(small, smallClient, TopicSpec.builder("t").segmentBytes(1 << 20));
      topic.update(50_000, 0, 1000);
      smallClient
          .admin()
          .alterTopic("t", TopicChange.builder().cleanupPolicy(CleanupPolicy.COMPACT).build())
          .join();
      topic.update(300_000, 500, 1500); // Twice the capacity, well within the file deletion delay.
      topic.assertLatestValues();
    }
  }

  @Test
  @Tag("faults")
  void compactionFreesAFullPartition() {
    var topic =
        new CompactedTopic(
            cluster,
            client,
            TopicSpec.builder("full")
                .cleanupPolicy(CleanupPolicy.COMPACT)
                .maxPartitionBytes(1 << 20));
    topic.update(30_000, 0, 6000); // The live records fill more than half of the partition.
    topic.assertLatestValues();
  }

  private static TopicSpec.Builder spec(String name) {
    return TopicSpec.builder(name)
        .cleanupPolicy(CleanupPolicy.COMPACT)
        .maxCompactionLag(Duration.ofSeconds(1));
  }

  private static CompactedTopic compacted(String name) {
    var topic = new CompactedTopic(cluster, client, spec(name));
    topic.update(3000, 0, 100);
    topic.update(3000, 100, 200);
    topic.awaitCompacted();
    return topic;
  }

  private static long offset(CompactedTopic topic, OffsetSpec spec) {
    return client
        .admin()
        .listOffsets(List.of(topic.partition), spec)
        .join()
        .get(topic.partition)
        .offset();
  }

  private static void flip(Path path) throws IOException {
    try (var file = new RandomAccessFile(path.toFile(), "rw")) {
      file.seek(100);
      int original = file.read();
      file.seek(100);
      file.write(original ^ 1);
    }
  }

  private static String run(String... command) {
    var options = Stream.of("--output", "json", "--bootstrap", cluster.bootstrapServers());
    var finished =
        new TestTerminal(directory)
            .run(Stream.concat(Stream.of(command), options).toArray(String[]::new));
    assertThat(finished.exitCode()).as(finished.out() + finished.err()).isZero();
    return finished.out();
  }
}
