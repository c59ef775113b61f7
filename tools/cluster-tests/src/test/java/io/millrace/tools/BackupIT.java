package io.millrace.tools;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonObject;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.batch.RecordView;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Backs up topics of one broker process, and restores them into another. */
class BackupIT {

  @RegisterExtension private static final RunningCluster original = new RunningCluster(1);
  @RegisterExtension private static final RunningCluster replacement = new RunningCluster(1);

  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @TempDir private Path directory;
  private MillraceClient source;
  private MillraceClient target;
  private Producer<String, String> producer;
  private String topic;
  private TopicPartition first;

  @BeforeEach
  void connect(TestInfo test) {
    source = MillraceClient.connect("127.0.0.1:" + original.basePort());
    target = MillraceClient.connect("127.0.0.1:" + replacement.basePort());
    producer = source.producer(Serdes.string(), Serdes.string());
    topic = test.getTestMethod().orElseThrow().getName();
    first = new TopicPartition(topic, 0);
  }

  @AfterEach
  void disconnect() {
    source.close();
    target.close();
  }

  @Test
  void restoresUnusualRecordsAndTheSettingsThatNowRejectThem() {
    create(TopicSpec.builder(topic).partitions(2).set("max-timestamp-ahead", "9000000000"));
    var headers = List.of(new Header("h", null), new Header("h", new byte[] {-1}));
    send(record(null, null).withHeaders(headers).withTimestamp(-1));
    send(record("", "").withTimestamp(0));
    send(
        record("k", "x".repeat(100_000))
            .withTimestamp(System.currentTimeMillis() + 8_000_000_000L));
    var change =
        TopicChange.builder()
            .maxRecordBytes(1024)
            .retention(Duration.ofDays(3))
            .set("timestamp-type", "append")
            .reset("max-timestamp-ahead");
    var before = source.admin().alterTopic(topic, change.build()).join();

    backup();
    restore();

    assertThat(records(target, first)).hasSize(3).isEqualTo(records(source, first));
    var after = target.admin().describeTopic(topic).join();
    assertThat(after.settings()).isEqualTo(before.settings());
    assertThat(after.overridden()).isEqualTo(before.overridden());
    assertThat(after.partitions()).hasSize(2);
  }

  @Test
  void translatesOffsetsAcrossDeletedAndAbortedRecords() {
    create(TopicSpec.builder(topic).partitions(2));
    send("deleted", "a");
    try (var aborting = source.transactionalProducer(topic, Serdes.string(), Serdes.string())) {
      assertThatThrownBy(
          () ->
              aborting.transact(
                  transaction -> {
                    transaction.send(record(null, "aborted")).join();
                    throw new IllegalStateException();
                  }));
    }
    send("b", "c", "d");
    source.admin().deleteRecords(first, 1).join();
    source.admin().markProcessed(topic, first, 2, List.of(new ProcessedRange(4, 5))).join();

    backup();
    restore();

    assertThat(values(target, first)).containsExactly("a", "b", "c", "d");
    var second = new TopicPartition(topic, 1);
    assertThat(target.admin().committedOffsets(topic, List.of(first, second)).join())
        .containsEntry(first, new CommittedOffset(1, List.of(new ProcessedRange(2, 3)), ""))
        .containsEntry(second, new CommittedOffset(0, List.of(), ""));
  }

  @Test
  void laterRunsCopyOnlyNewRecordsAndKeepTheDeletedOnes() {
    create(TopicSpec.builder(topic));
    send("a", "b");
    backup();
    send("missed", "c");
    source.admin().deleteRecords(first, 3).join();

    JsonObject second = backup();

    assertThat(second.get("copiedRecords").getAsLong()).isEqualTo(1);
    assertThat(second.get("missedRecords").getAsLong()).isEqualTo(1);
    assertThat(restoreAndDelete()).containsExactly("c");
    assertThat(restoreAndDelete("--include-deleted")).containsExactly("a", "b", "c");
    assertThat(restoreAndDelete("--snapshot=1")).containsExactly("a", "b");
  }

  @Test
  void countsRecordsThatCameAndWentInAnEmptyPartition() {
    create(TopicSpec.builder(topic));
    backup();
    send("missed");
    source.admin().deleteRecords(first, 1).join();

    assertThat(backup().get("missedRecords").getAsLong()).isEqualTo(1);
  }

  @Test
  void runWithFewerTopicsCannotHideTheOthers() {
    create(TopicSpec.builder(topic));
    create(TopicSpec.builder(topic + ".other"));
    backup("--topic", topic + ".other");

    assertThat(original.fail(command("backup", "--topic", topic))).contains(topic + ".other");
  }

  @Test
  void recreatedTopicDoesNotReplaceItsPredecessor() {
    create(TopicSpec.builder(topic));
    send("old");
    backup();
    source.admin().deleteTopic(topic).join();
    create(TopicSpec.builder(topic));
    original.succeedWith("new\nnewer\n", "produce", topic);
    backup();

    assertThat(restoreAndDelete()).containsExactly("new", "newer");
    assertThat(restoreAndDelete("--snapshot=1")).containsExactly("old");
    assertThat(replacement.fail("backup", directory.toString())).contains("another directory");
  }

  @Test
  void keyStaysDeletedIfItsTombstoneCameAndWentBetweenTwoRuns() {
    create(
        TopicSpec.builder(topic)
            .cleanupPolicy(CleanupPolicy.COMPACT)
            .tombstoneRetention(Duration.ofMillis(1))
            .maxCompactionLag(Duration.ofMillis(1))
            .set("min-dirty-ratio", "0"));
    send(record("gone", "1"));
    backup();
    send(record("gone", null));
    await()
        .until(
            () -> {
              send(record("kept", "2"));
              return keys(source).stream().noneMatch("gone"::equals);
            });

    backup();
    restore();

    assertThat(keys(target)).containsOnly("kept");
  }

  @Test
  void waitsForAnOpenTransactionThatHidesCommittedRecords() {
    create(TopicSpec.builder(topic));
    var config = ProducerConfig.builder().transactionTimeout(Duration.ofSeconds(3)).build();
    try (var stuck =
        source.transactionalProducer(topic, config, Serdes.string(), Serdes.string())) {
      assertThatThrownBy(
              () ->
                  stuck.transact(
                      transaction -> {
                        transaction.send(record(null, "open")).join();
                        send("behind");
                        backup();
                      }))
          .isInstanceOf(TransactionAbortedException.class);
    }

    assertThat(restoreAndDelete()).containsExactly("behind");
  }

  @Test
  void failsIfRecordsThatAGroupNeedsAreDeletedDuringTheRun() throws Exception {
    // Topics are copied in this order. A file of the first shows that the positions are saved.
    String blocked = topic + ".blocked";
    var late = new TopicPartition(topic + ".late", 0);
    for (String name : List.of(topic, blocked, late.topic())) {
      create(TopicSpec.builder(name));
      send(ProducerRecord.of(name, "record"));
    }
    source.admin().markProcessed(topic, late, 0, List.of()).join();
    String[] backup =
        command("backup", "--topic", topic, "--topic", blocked, "--topic", late.topic());
    var run = new FutureTask<>(() -> original.fail(backup));

    try (var open = source.transactionalProducer(topic, Serdes.string(), Serdes.string())) {
      open.transact(
          transaction -> {
            transaction.send(ProducerRecord.of(blocked, "open")).join();
            new Thread(run).start();
            await().until(() -> Files.exists(directory.resolve("topics").resolve(topic)));
            source.admin().deleteRecords(late, 1).join();
          });
    }

    assertThat(run.get()).contains(late.topic(), "lost records during the backup");
    original.succeed(backup);
  }

  @Test
  void queueContinuesAtItsFirstUnfinishedJob() {
    create(TopicSpec.builder(topic));
    QueueSpec spec =
        QueueSpec.builder(topic, topic)
            .startAtLatest(true)
            .deadLetterExpired(true)
            .dedupWindow(Duration.ofHours(1))
            .build();
    source.admin().queues().create(spec).join();
    // A queue that began at offset 0, however briefly, would dead-letter this job again.
    send(record(null, "expired").withHeader("queue-expires-at", "1"));
    await().until(() -> counts(source).deadLettered() == 1);
    send(record(null, "a").withMessageId("7"));
    send(record(null, "b").withMessageId("7"));

    backup("--topic", spec.deadLetterTopic());
    restore();

    assertThat(target.admin().queues().describe(topic).join().spec()).isEqualTo(spec);
    // Whether the two were within one window is not known any more, so both are delivered.
    assertThat(
            replacement.succeed("consume", topic, "--queue", topic, "--count", "2").out().lines())
        .containsExactlyInAnyOrder("a", "b");
    assertThat(values(target, new TopicPartition(spec.deadLetterTopic(), 0)))
        .containsExactly("expired");
    replacement.succeedWith("c\nd\n", "produce", topic, "--message-id", "8");
    await().until(() -> counts(target).duplicates() == 1);
  }

  @Test
  void namesEachDamagedOrMissingFileAndWritesNothing() throws IOException {
    create(TopicSpec.builder(topic));
    for (String value : List.of("a", "b", "c")) {
      send(value);
      backup();
    }
    List<Path> files = new ArrayList<>(files(".records"));
    files.add(files(".json").get(2));

    for (Path file : files) {
      String name = file.getFileName().toString();
      byte[] intact = Files.readAllBytes(file);
      byte[] flipped = intact.clone();
      flipped[7] ^= 1; // In a batch, the base offset, which its own CRC does not cover.
      for (byte[] damaged : List.of(flipped, Arrays.copyOf(intact, 9), new byte[0])) {
        Files.write(file, damaged);
        assertThat(failedRestore()).contains(file + " is damaged");
      }
      Files.write(file, intact);
      Path partial = Files.move(file, file.resolveSibling(name + ".partial"));
      assertThat(failedRestore()).contains(name.substring(0, name.indexOf('-')));
      Files.move(partial, file);
    }

    assertThat(target.admin().listTopics().join()).doesNotContain(topic);
    Files.delete(files.get(1));
    assertThat(backup().get("copiedRecords").getAsLong()).as("fills the hole").isEqualTo(1);
    assertThat(restoreAndDelete()).containsExactly("a", "b", "c");
  }

  @Test
  void interruptedBackupContinuesAfterItsLastFile() throws IOException {
    create(TopicSpec.builder(topic));
    send("a");
    backup();
    Files.delete(files(".json").get(0));
    Path unfinished = Files.createFile(files(".records").get(0).resolveSibling("next.tmp"));
    assertThat(failedRestore()).contains("has no snapshot");
    send("b");

    assertThat(backup().get("copiedRecords").getAsLong()).isEqualTo(1);

    assertThat(unfinished).doesNotExist();
    assertThat(restoreAndDelete()).containsExactly("a", "b");
  }

  @Test
  void interruptedRestoreContinuesUnlessSomeoneElseHasWritten() {
    create(TopicSpec.builder(topic));
    send("a", "b", "c");
    source.admin().queues().create(QueueSpec.of(topic, topic)).join();
    backup();
    // The queue's name is taken, which stops the restore in its last step.
    target.admin().createTopic(TopicSpec.of(topic + ".other", 1, 1)).join();
    target.admin().queues().create(QueueSpec.of(topic, topic + ".other")).join();
    assertThat(failedRestore()).contains("QUEUE_EXISTS");
    var unfinished = target.admin().describeTopic(topic).join();
    String elsewhere = directory.resolve("elsewhere").toString();
    assertThat(replacement.succeed("backup", elsewhere, "--topic", topic).err())
        .contains("being restored");
    target.admin().queues().delete(topic).join();
    assertThat(restore().get("copiedRecords").getAsLong()).isZero();
    assertThat(counts(target).unfinished()).isEqualTo(3);

    var spec = TopicSpec.builder(topic);
    unfinished.overridden().forEach(key -> spec.set(key, unfinished.settings().get(key)));
    long time = records(source, first).get(0).timestamp();
    for (String value : List.of("foreign", "a")) {
      target.admin().deleteTopic(topic).join();
      target.admin().createTopic(spec.build()).join();
      try (var other = target.producer(Serdes.string(), Serdes.string())) {
        other.send(record(null, value).withTimestamp(time)).join();
      }
      if (value.equals("foreign")) {
        assertThat(failedRestore()).contains("not from this snapshot");
      }
    }
    assertThat(restore().get("copiedRecords").getAsLong()).isEqualTo(2);
    assertThat(records(target, first)).isEqualTo(records(source, first));
    assertThat(target.admin().groups().list().join().groups())
        .noneMatch(group -> group.name().startsWith("millrace-restore"));
  }

  @Test
  void neverWritesToAnExistingTopic() {
    create(TopicSpec.builder(topic));
    send("a");
    backup();
    assertThat(failedRestore("--replicas=3")).contains("needs 3 replicas", "1 broker");
    target.admin().createTopic(TopicSpec.of(topic, 1, 1)).join();

    assertThat(failedRestore()).contains("already has", topic);

    assertThat(values(target, first)).isEmpty();
  }

  private void create(TopicSpec.Builder spec) {
    source.admin().createTopic(spec.build()).join();
  }

  private ProducerRecord<String, String> record(String key, String value) {
    return ProducerRecord.of(topic, 0, key, value);
  }

  private void send(ProducerRecord<String, String> record) {
    producer.send(record).join();
  }

  private void send(String... values) {
    Stream.of(values).forEach(value -> send(record(null, value)));
  }

  private String[] command(String name, String... options) {
    return Stream.concat(Stream.of(name, directory.toString(), "--output=json"), Stream.of(options))
        .toArray(String[]::new);
  }

  private JsonObject backup(String... options) {
    var all = Stream.concat(Stream.of("--topic", topic), Stream.of(options));
    return original.json(command("backup", all.toArray(String[]::new))).getAsJsonObject();
  }

  private JsonObject restore(String... options) {
    return replacement.json(command("restore", options)).getAsJsonObject();
  }

  private String failedRestore(String... options) {
    return replacement.fail(command("restore", options));
  }

  /** Returns the restored values, and makes room for another restore. */
  private List<String> restoreAndDelete(String... options) {
    restore(options);
    try (var client = MillraceClient.connect("127.0.0.1:" + replacement.basePort())) {
      List<String> values = values(client, first);
      client.admin().deleteTopic(topic).join();
      return values;
    }
  }

  private List<Path> files(String extension) throws IOException {
    try (Stream<Path> all = Files.walk(directory)) {
      return all.filter(file -> file.toString().endsWith(extension)).sorted().toList();
    }
  }

  private QueueAdmin.Counts counts(MillraceClient client) {
    return client.admin().queues().describe(topic).join().counts();
  }

  private List<String> keys(MillraceClient client) {
    return records(client, first).stream().map(each -> new String(each.key(), UTF_8)).toList();
  }

  private static List<String> values(MillraceClient client, TopicPartition partition) {
    return records(client, partition).stream().map(r -> new String(r.value(), UTF_8)).toList();
  }

  private static List<RecordView> records(MillraceClient client, TopicPartition partition) {
    var ends = client.admin().listOffsets(List.of(partition), OffsetSpec.latest()).join();
    var end = Map.of(partition, ends.get(partition).offset());
    List<RecordView> records = new ArrayList<>();
    try (var scanner = new RecordScanner(client, Map.of(partition, 0L), end, DataLossPolicy.SKIP)) {
      for (var r = scanner.next(TIMEOUT); r != null; r = scanner.next(TIMEOUT)) {
        records.add(
            new RecordView(r.offset(), r.timestampMillis(), r.key(), r.value(), r.headers()));
      }
    }
    return records;
  }
}
