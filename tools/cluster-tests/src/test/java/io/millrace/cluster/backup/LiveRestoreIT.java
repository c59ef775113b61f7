package io.millrace.cluster.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.ForwardingDisk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;

/** Undoes the deletion of a topic while applications run, on three brokers that share a disk. */
class LiveRestoreIT {

  private static final long LOW_BYTES = 10 << 20;
  private static final LongSupplier PLENTY = () -> 1L << 40;

  @AutoClose private static ClusterFixture cluster;
  private static volatile LongSupplier freeBytes = PLENTY;

  @AutoClose private MillraceClient client;
  private Producer<String, String> producer;
  private Backups backups;
  private String topic;

  @BeforeAll
  static void start() throws IOException {
    cluster =
        ClusterFixture.builder()
            .kafka()
            .setting("disk.low.bytes", LOW_BYTES)
            .setting("group.initial.rebalance.delay.ms", 0)
            .disks(
                id ->
                    new ForwardingDisk(new LocalDisk()) {
                      @Override
                      public long usableBytes(Path directory) {
                        return freeBytes.getAsLong();
                      }
                    })
            .start();
  }

  @BeforeEach
  void createTopic(TestInfo test, @TempDir Path directory) {
    freeBytes = PLENTY;
    backups = new Backups(directory);
    client = cluster.connect();
    producer = client.producer(Serdes.string(), Serdes.string());
    topic = test.getTestMethod().orElseThrow().getName();
    create();
    send(topic, "a", "b");
  }

  @Test
  void topicThatWasCreatedAgainNeedsASnapshotAndIsReplaced() {
    client.admin().queues().create(QueueSpec.of(topic, topic)).join();
    backUpAndDelete();
    create();
    client.admin().queues().create(QueueSpec.of(topic, topic)).join();

    assertThat(backups.run("backup", cluster, "--topic", topic, "--keep=1").err())
        .contains("created again", "snapshot 1 has the last copy", "in 1 run");
    assertThat(backups.backUp(cluster, "--keep=1", "--dry-run").get("prunedSnapshots").getAsInt())
        .isEqualTo(2);
    assertThat(backups.run("restore", cluster, "--list").out())
        .containsIgnoringWhitespaces("\"records\": 2", "\"createdAgain\": [\"" + topic);
    assertThat(backups.fail("restore", cluster)).contains("--snapshot 1, which has 2 records");

    assertThat(backups.run("restore", cluster, "--snapshot=1", "--dry-run").err())
        .contains("are replaced: " + topic);
    backups.restore(cluster, "--snapshot=1");
    send(topic, "c");
    assertThat(values(topic)).containsExactly("a", "b", "c");
  }

  @Test
  void topicWithNewRecordsIsRestoredUnderAnotherName() {
    client.admin().queues().create(QueueSpec.of(topic, topic)).join();
    backUpAndDelete();
    create();
    client.admin().queues().create(QueueSpec.of(topic, topic)).join();
    send(topic, "new");

    assertThat(backups.fail("restore", cluster)).contains("--as NAME");
    assertThat(backups.fail("restore", cluster, "--partial"))
        .contains("--as NAME")
        .doesNotContain("incomplete");
    backups.restore(cluster, "--topic", topic, "--as=old");

    assertThat(values(topic)).containsExactly("new");
    assertThat(values("old")).containsExactly("a", "b");
    try (var worker = client.queueConsumer(QueueConsumerConfig.builder(topic + "@old").build())) {
      assertThat(worker.poll(Duration.ofMinutes(1))).isNotEmpty();
    }

    backUpAndDelete();
    backups.restore(cluster, "--snapshot=1");
    assertThat(backups.run("backup", cluster, "--topic", topic, "--keep=1").err())
        .contains("snapshot 2 has the last copy")
        .doesNotContain("snapshot 1");
  }

  @Test
  void copyUnderAnotherNameEndsTheWarningButNotTheAmbiguity() {
    backUpAndDelete();
    create();
    backups.restore(cluster, "--topic", topic, "--as=copy");

    assertThat(backups.run("backup", cluster, "--topic", topic, "--topic=copy", "--keep=5").err())
        .doesNotContain("last copy");
    assertThat(backups.fail("restore", cluster)).contains("--snapshot 1, which has 2 records");
  }

  @Test
  void partialDryRunPlansTheTopicsWhoseNamesAreFree() {
    client.admin().createTopic(TopicSpec.of("unused", 1, 3)).join();
    backups.backUp(cluster, "--topic", topic, "--topic=unused");

    assertThat(backups.fail("restore", cluster, "--partial", "--dry-run"))
        .contains("are replaced: unused", "already has records in " + topic)
        .doesNotContain("could not run");
  }

  /** Flink lists the producers before it resumes, and retries a failed request forever. */
  @Test
  void kafkaAdminSeesOnlyTheProducersSinceTheRestore() throws Exception {
    try (var writer = client.transactionalProducer(topic, Serdes.string(), Serdes.string())) {
      writer.transact(transaction -> transaction.send(ProducerRecord.of(topic, "c")));
    }
    backUpAndDelete();
    backups.restore(cluster);
    send(topic, "d");

    var partition = new org.apache.kafka.common.TopicPartition(topic, 0);
    try (var admin =
        AdminClient.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()))) {
      var described = admin.describeProducers(List.of(partition)).partitionResult(partition).get();
      assertThat(described.activeProducers()).hasSize(1);
    }
  }

  @Test
  void kafkaGroupContinuesAtItsRestoredOffset() {
    try (var consumer = kafkaConsumer()) {
      consumer.subscribe(List.of(topic));
      pollUntil(consumer, "b");
      consumer.commitSync();
      backUpAndDelete();
      consumer.seek(consumer.assignment().iterator().next(), 0); // As in an empty successor.

      backups.restore(cluster);

      assertThatThrownBy(consumer::commitSync).hasMessageContaining("group");
      send(topic, "c");
      assertThat(pollUntil(consumer, "c")).containsExactly("c");
    }
  }

  @Test
  void kafkaConsumerAheadOfTheSnapshotSkipsNothing() {
    try (var consumer = kafkaConsumer()) {
      backups.backUp(cluster, "--topic", topic);
      cluster.moveLeader(topic, 0, cluster.leaderOf(topic, 0) % 3 + 1);
      send(topic, "lost");
      consumer.assign(List.of(new org.apache.kafka.common.TopicPartition(topic, 0)));
      pollUntil(consumer, "lost");
      client.admin().deleteTopic(topic).join();

      backups.restore(cluster);

      send(topic, "c", "d");
      assertThat(pollUntil(consumer, "d")).containsExactly("c", "d");
    }
  }

  @Test
  void restoreLeavesRoomForProducers() throws IOException {
    backups.backUp(cluster, "--topic", topic);
    send(topic, "x".repeat(500_000));
    backUpAndDelete();

    freeBytes = () -> 2 * LOW_BYTES + 1_000_000; // Enough for one replica, but not for three.
    assertThat(backups.fail("restore", cluster)).contains("the restore needs");
    assertThat(status()).doesNotContain("unfinished");

    Path uploads = DataLayout.topics(cluster.dataDirectory(1)).resolve(DataLayout.RESTORE);
    BooleanSupplier uploading = () -> Files.exists(uploads) && uploads.toFile().list().length > 0;
    await().until(() -> !uploading.getAsBoolean());
    freeBytes = () -> uploading.getAsBoolean() ? 2 * LOW_BYTES : PLENTY.getAsLong();
    Path file = backups.files(".records").get(1);
    Path aside = Files.move(file, file.resolveSibling("aside"));
    Files.createDirectory(file); // Cannot be read.
    assertThat(backups.fail("restore", cluster, "--partial")).contains("which producers need");
    Files.move(aside, file, StandardCopyOption.REPLACE_EXISTING);
    assertThat(backups.restore(cluster, "--cancel", "--dry-run").toString()).contains(topic);
    assertThat(status()).contains("the restore of " + topic + " is unfinished");

    freeBytes = PLENTY;
    assertThat(backups.run("restore", cluster).err())
        .as("the partial upload")
        .contains("whose upload is deleted");
    assertThat(values(topic)).hasSize(3);
    assertThat(status()).doesNotContain("unfinished");
  }

  @Test
  @Tag("faults")
  void partialBackupSavesThePartitionsThatHaveALeader() throws IOException {
    client.admin().createTopic(TopicSpec.of("scratch", 1, 1)).join();
    int broker = cluster.leaderOf("scratch", 0);
    cluster.stop(broker);

    assertThat(
            backups.fail(
                "backup",
                cluster,
                "--topic",
                topic,
                "--topic=scratch",
                "--partial",
                "--request-timeout=3s"))
        .contains("scratch/0 was unavailable");

    cluster.start(broker);
    backups.restore(cluster, "--topic", topic, "--as=saved");
    assertThat(values("saved")).containsExactly("a", "b");
    assertThat(backups.fail("restore", cluster, "--topic=scratch", "--as=empty", "--partial"))
        .contains("incomplete: scratch/0 was left out");
    send("empty", "new");
  }

  private String status() {
    return new TestTerminal(backups.directory())
        .run("cluster", "status", "--bootstrap=" + cluster.bootstrapServers())
        .out();
  }

  private KafkaConsumer<String, String> kafkaConsumer() {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "group.id",
            topic,
            "auto.offset.reset",
            "earliest",
            "enable.auto.commit",
            false);
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }

  private static List<String> pollUntil(KafkaConsumer<String, String> consumer, String last) {
    List<String> values = new ArrayList<>();
    cluster.await(
        last,
        () -> {
          consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
          return values.contains(last);
        });
    return values;
  }

  private void create() {
    client.admin().createTopic(TopicSpec.of(topic, 1, 3)).join();
  }

  private void backUpAndDelete() {
    backups.backUp(cluster, "--topic", topic);
    client.admin().deleteTopic(topic).join();
  }

  private void send(String name, String... values) {
    Stream.of(values).forEach(value -> producer.send(ProducerRecord.of(name, value)).join());
  }

  private List<String> values(String name) {
    return Backups.values(client, new TopicPartition(name, 0));
  }
}
