package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Compacted topics on a cluster: reading them, deleting from them, and repairing their replicas.
 */
@Timeout(300)
class CompactionIT {

  @TempDir static Path directory;

  private static EmbeddedCluster cluster;
  private static MillraceClient client;

  @BeforeAll
  static void start() throws IOException {
    cluster =
        EmbeddedCluster.builder()
            .brokers(3)
            .directory(directory)
            .setting("retention.check.interval.millis", 100)
            .setting("segment.delete.delay.millis", 500)
            .setting("scrub.interval.millis", 1000)
            .start();
    client = MillraceClient.connect(cluster.bootstrapServers());
  }

  @AfterAll
  static void stop() throws IOException {
    client.close();
    cluster.close();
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
    cluster.await("free space", CompactedTopic.WAIT_MILLIS, () -> topic.diskBytes(1) < 50_000);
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
          CompactedTopic.WAIT_MILLIS,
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
  void deletionAndRetentionApplyToCompactedRecords() {
    CompactedTopic topic = compacted("expiring");
    client.admin().deleteRecords(topic.partition, 3000).join();
    assertThat(topic.read()).hasSize(100);

    assertThatThrownBy(
            () ->
                client
                    .admin()
                    .alterTopic(
                        "expiring", TopicChange.builder().retention(Duration.ofSeconds(1)).build())
                    .join())
        .hasMessageContaining("use compact,delete");
    run(
        "topic",
        "alter",
        "expiring",
        "--cleanup-policy",
        "compact,delete",
        "--retention-time",
        "1s");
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
    assertThat(new TestTerminal(directory).run("log", "verify", replica.toString()).exitCode())
        .isEqualTo(1);
    flip(replica.resolve("compacted"));
    assertThat(new TestTerminal(directory).run("log", "verify", replica.toString()).exitCode())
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
  void losingEveryFileNeedsAnOperator() throws IOException {
    CompactedTopic topic = compacted("all-lost");
    cluster.ids().forEach(cluster::stop);
    for (int broker : cluster.ids()) {
      Files.delete(topic.directory(broker).resolve("compacted"));
      cluster.start(broker);
    }
    client.close();
    client = MillraceClient.connect(cluster.bootstrapServers());
    topic.awaitAll("a waiting repair", r -> r.getResync().getStep().contains("operator"));

    run("partition", "salvage", "all-lost", "--partition", "0", "--accept-loss-from", "0");
    topic.awaitAll("salvage", r -> r.getLeader() != 0 && r.getLogStartOffset() == topic.endOffset);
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

  private static CompactedTopic compacted(String name) {
    var topic =
        new CompactedTopic(
            cluster,
            client,
            TopicSpec.builder(name)
                .replicas(3)
                .cleanupPolicy(CleanupPolicy.COMPACT)
                .maxCompactionLag(Duration.ofSeconds(1)));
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
