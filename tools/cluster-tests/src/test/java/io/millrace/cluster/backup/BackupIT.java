package io.millrace.cluster.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonObject;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.internal.network.Api;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.BackupRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;

/** Backs up topics of one broker, and restores them into another that is in use. */
class BackupIT {

  @AutoClose private static ClusterFixture original;
  @AutoClose private static ClusterFixture replacement;

  @AutoClose private MillraceClient source;
  @AutoClose private MillraceClient target;
  private Backups backups;
  private Producer<String, String> producer;
  private String topic;
  private TopicPartition first;

  @BeforeAll
  static void start() throws Exception {
    original = oneBroker();
    replacement = oneBroker();
  }

  private static ClusterFixture oneBroker() throws Exception {
    return ClusterFixture.builder()
        .brokers(1)
        .setting("retention.check.interval.millis", 50)
        .start();
  }

  @BeforeEach
  void connect(TestInfo test, @TempDir Path directory) {
    backups = new Backups(directory);
    source = original.connect();
    target = replacement.connect();
    producer = source.producer(Serdes.string(), Serdes.string());
    topic = test.getTestMethod().orElseThrow().getName();
    first = new TopicPartition(topic, 0);
  }

  @Test
  void restoresUnusualRecordsAndTheSettingsThatNowRejectThem() {
    create(TopicSpec.builder(topic).partitions(2).maxRecordBytes(4 << 20));
    send(record(null, null).withHeaders(List.of(new Header("h", null))).withTimestamp(-1));
    send(record("k", "x".repeat(3 << 20)));
    var change = TopicChange.builder().maxRecordBytes(1024).set("timestamp-type", "append");
    source.admin().alterTopic(topic, change.build()).join();

    backUp();
    backups.restore(replacement);

    assertThat(Backups.records(target, first)).hasSize(2).isEqualTo(Backups.records(source, first));
  }

  @Test
  void deletedRecordsComeBackOnRequestButAbortedOnesDoNot() {
    create(TopicSpec.builder(topic));
    send("a");
    Backups.abort(source, List.of(record(null, "aborted")), () -> {});
    send("b");
    backUp();
    deleteAllRecords();
    send("c");

    assertThat(backUp().get("copiedRecords").getAsLong()).isOne();
    assertThat(restoreAndDelete()).containsExactly("c");
    assertThat(restoreAndDelete("--include-deleted")).containsExactly("a", "b", "c");
    assertThat(restoreAndDelete("--snapshot=1")).containsExactly("a", "b");
  }

  @Test
  void missedRecordsAreReportedByBothCommands() {
    create(TopicSpec.builder(topic));
    send("a");
    backUp();
    send("missed");
    deleteAllRecords();

    assertThat(backUp().get("missedRecords").getAsLong()).isOne();
    assertThat(failedRestore("--include-deleted")).contains("starts at offset 2", "--snapshot 1");
    assertThat(Backups.offset(target, first, OffsetSpec.latest())).isEqualTo(2);
  }

  @Test
  void pruningKeepsWhatTheNewestSnapshotsNeed() throws IOException {
    create(TopicSpec.builder(topic));
    send("deleted");
    backUp();
    Path obsolete = backups.files(".records").get(0);
    Path foreign = Files.createDirectories(backups.directory().resolve("topics/notes/drafts"));
    deleteAllRecords();
    for (String value : List.of("a", "b", "c")) {
      send(value);
      backUp("--keep=2");
    }

    assertThat(obsolete).doesNotExist();
    assertThat(foreign).exists();
    assertThat(backups.files(".snapshot")).hasSize(2);
    assertThat(restoreAndDelete("--snapshot=3")).containsExactly("a", "b");
    var plan = backUp("--keep=1", "--prune-only", "--dry-run");
    assertThat(plan.get("prunedSnapshots").getAsInt()).isOne();
    assertThat(backUp("--keep=1", "--prune-only")).isEqualTo(plan);
    assertThat(backups.files(".snapshot")).hasSize(1);
    assertThat(restoreAndDelete("--include-deleted")).containsExactly("a", "b", "c");
  }

  @Test
  void runWithFewerTopicsCannotHideTheOthers() {
    create(TopicSpec.builder(topic));
    create(TopicSpec.builder(topic + ".other"));
    send("a");
    backUp("--topic", topic + ".other");
    send("b");

    backups.backUp(original, "--keep=1", "--topic", topic + ".other");

    assertThat(failedRestore()).contains(topic + "/0 was left out", "--partial");
    assertThat(failedRestore("--partial")).contains("from offset 1 on");
    assertThat(Backups.values(target, first)).containsExactly("a");
    assertThat(backups.fail("backup", replacement)).contains("another directory");
  }

  @Test
  void deletedTopicReturnsToItsOwnClusterAndIsBackedUpAgain() {
    create(TopicSpec.builder(topic));
    send("a", "b");
    source.admin().markProcessed(topic, first, 1, List.of()).join();
    backUp();
    send("lost");
    source.admin().deleteTopic(topic).join();

    backups.restore(original);
    try (var client = original.connect()) {
      client.producer(Serdes.string(), Serdes.string()).send(record(null, "c")).join();
      assertThat(client.admin().committedOffsets(topic, List.of(first)).join().get(first).offset())
          .isOne();
    }
    backUp();

    assertThat(restoreAndDelete()).containsExactly("a", "b", "c");
    assertThat(restoreAndDelete("--snapshot=1")).containsExactly("a", "b");
  }

  @Test
  void archiveFromBeforeAnEarlierRestoreIsNamed() {
    create(TopicSpec.builder(topic));
    send("archived");
    backUp();
    deleteAllRecords();
    backUp();
    source.admin().deleteTopic(topic).join();
    backups.restore(original);

    assertThat(backUp().get("missedRecords").getAsLong()).isZero();
    assertThat(failedRestore("--include-deleted")).contains("--snapshot 1");
  }

  @Test
  void warnsOfAbortedTransactionsAndMissingDeadLetterTopics() {
    create(TopicSpec.builder(topic));
    source.admin().queues().create(QueueSpec.of("warned", topic)).join();
    Backups.abort(source, List.of(record(null, "open")), this::backUp);

    assertThat(backups.run("restore", replacement).err())
        .contains("now aborted", topic + ".warned.dlq")
        .doesNotContain("Kafka");
  }

  @Test
  void openTransactionIsAbortedAndHoldsNobodyUp() {
    create(TopicSpec.builder(topic));
    Backups.abort(
        source,
        List.of(record(null, "open")),
        () -> {
          send("behind");
          backUp();
        });

    assertThat(restoreAndDelete()).containsExactly("behind");
    assertThat(restoreAndDelete("--include-deleted")).containsExactly("behind");
  }

  @Test
  void retentionAndTtlsCountFromTheRestore() {
    Duration lifetime = Duration.ofSeconds(5);
    var jobs = new TopicPartition(topic + ".jobs", 0);
    create(TopicSpec.builder(topic).retention(lifetime));
    create(TopicSpec.builder(jobs.topic()));
    source
        .admin()
        .queues()
        .create(QueueSpec.builder(topic, jobs.topic()).ttl(lifetime).build())
        .join();
    send(ProducerRecord.<String, String>of(jobs.topic(), "job").withTtl(lifetime));
    send("a");
    backUp("--topic", jobs.topic());
    await().until(() -> Backups.values(source, first).isEmpty());

    long start = System.nanoTime();
    backups.restore(replacement);
    BooleanSupplier deleted = () -> Backups.values(target, first).isEmpty();
    BooleanSupplier expired =
        () -> target.admin().queues().describe(topic).join().counts().expired() == 1;

    await().until(() -> deleted.getAsBoolean() || expired.getAsBoolean());
    assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(lifetime);
    await().until(() -> deleted.getAsBoolean() && expired.getAsBoolean());
  }

  @Test
  void namesEachDamagedOrMissingFileAndWritesNothing() throws IOException {
    create(TopicSpec.builder(topic));
    for (String value : List.of("a", "b", "c")) {
      send(value);
      backUp();
    }
    List<Path> files = new ArrayList<>(backups.files(".records"));
    files.add(backups.files(".snapshot").get(2));

    for (Path file : files) {
      String name = file.getFileName().toString();
      byte[] intact = Files.readAllBytes(file);
      byte[] flipped = intact.clone();
      flipped[7] ^= 1;
      for (byte[] damaged : List.of(flipped, Arrays.copyOf(intact, 9), new byte[0])) {
        Files.write(file, damaged);
        assertThat(failedRestore()).contains(file + " is damaged");
      }
      Files.write(file, intact);
      Path partial = Files.move(file, file.resolveSibling(name + ".partial"));
      assertThat(failedRestore()).contains(name.substring(0, name.indexOf('-')));
      Files.move(partial, file);
    }
    assertThat(backups.restore(replacement, "--cancel").get("cancelled").getAsBoolean()).isFalse();

    Files.delete(files.get(1));
    assertThat(backUp().get("copiedRecords").getAsLong()).as("fills the hole").isOne();
    assertThat(restoreAndDelete()).containsExactly("a", "b", "c");
  }

  @Test
  void backupCopiesADamagedFileAgainOrSaysThatItCannot() throws IOException {
    create(TopicSpec.builder(topic));
    send("a");
    backUp();
    damage(backups.files(".records").get(0));

    backUp();
    assertThat(restoreAndDelete("--snapshot=1")).containsExactly("a");

    damage(backups.files(".records").get(0));
    damage(backups.files(".snapshot").get(1));
    deleteAllRecords();
    assertThat(backups.fail("backup", original, "--topic", topic))
        .contains("could not be copied again", ".snapshot is damaged");
    backUp("--keep=1");

    damage(backups.files(".snapshot").get(0));
    assertThat(backups.fail("backup", replacement, "--keep=1")).contains("another directory");
  }

  @Test
  void partialRestoreKeepsTheRecordsAroundDamagedFiles() throws IOException {
    create(TopicSpec.builder(topic));
    source.admin().queues().create(QueueSpec.of(topic, topic)).join();
    try (var writer = source.transactionalProducer(topic, Serdes.string(), Serdes.string())) {
      for (String value : List.of("a", "b", "c", "d", "e")) {
        // The marker of each transaction is in the next file.
        writer.transact(
            transaction -> {
              transaction.send(record(null, value)).join();
              send(value.toUpperCase(Locale.ROOT));
              backUp();
            });
      }
    }
    try (var worker = source.queueConsumer(QueueConsumerConfig.builder(topic).build())) {
      worker.poll(Duration.ofMinutes(1)).get(0).retry(Duration.ofMillis(1)).join();
    }
    backUp();
    for (int file : List.of(0, 2, 4)) {
      damage(backups.files(".records").get(file));
    }

    assertThat(failedRestore("--partial"))
        .contains("offsets 0 to 1", "offsets 4 to 5", "offsets 8 to 9");

    assertThat(Backups.records(target, first))
        .extracting(RecordView::offset)
        .containsExactly(2L, 3L, 6L, 7L);
    List<String> jobs = new CopyOnWriteArrayList<>();
    target.subscribeQueue(
        QueueConsumerConfig.builder(topic).build(),
        Serdes.string(),
        Serdes.string(),
        job -> jobs.add(job.value()));
    target.producer(Serdes.string(), Serdes.string()).send(record(null, "new")).join();
    await()
        .untilAsserted(() -> assertThat(jobs).containsExactlyInAnyOrder("b", "B", "d", "D", "new"));
  }

  private static void damage(Path file) throws IOException {
    Files.write(file, new byte[9]);
  }

  @Test
  void interruptedBackupContinuesAfterItsLastFile() throws IOException {
    create(TopicSpec.builder(topic));
    send("a");
    backUp();
    Files.delete(backups.files(".snapshot").get(0));
    Path unfinished = Files.createFile(backups.files(".records").get(0).resolveSibling("next.tmp"));
    assertThat(failedRestore()).contains("has no snapshot");
    send("b");

    assertThat(backUp().get("copiedRecords").getAsLong()).isOne();
    assertThat(unfinished).doesNotExist();
    assertThat(restoreAndDelete()).containsExactly("a", "b");
  }

  @Test
  void conflictsAreFoundBeforeTheUpload() {
    create(TopicSpec.builder(topic));
    source.admin().queues().create(QueueSpec.of(topic, topic)).join();
    send("a");
    backUp();

    assertThat(failedRestore("--replicas=3")).contains("needs 3 replicas");
    target.admin().createTopic(TopicSpec.of(topic + ".other", 1, 1)).join();
    target.admin().queues().create(QueueSpec.of(topic, topic + ".other")).join();
    assertThat(failedRestore()).contains("queue " + topic + " already exists");
    target.admin().queues().delete(topic).join();
    target.admin().createTopic(TopicSpec.of(topic, 1, 1)).join();
    target.producer(Serdes.string(), Serdes.string()).send(record(null, "deleted")).join();
    target.admin().deleteRecords(first, 1).join();
    assertThat(failedRestore()).contains("already has", topic);

    assertThat(backups.restore(replacement, "--cancel").get("cancelled").getAsBoolean()).isFalse();
    assertThat(Backups.values(target, first)).isEmpty();
  }

  @Test
  void holdEndsByItselfAndItsCutIsThenRejected() {
    create(TopicSpec.builder(topic));
    send("a");
    ask(BackupRequest.Step.PAUSE).join();

    send("b");

    assertThatThrownBy(ask(BackupRequest.Step.CAPTURE)::join).hasMessageContaining("the cut");
  }

  private CompletableFuture<ByteBuffer> ask(BackupRequest.Step step) {
    var request = BackupRequest.newBuilder().setStep(step).setCutId(1);
    return ClusterOperations.of(source.admin())
        .exchange(
            1,
            Api.BACKUP,
            context -> request.setContext(context).build(),
            ByteBuffer.allocate(0),
            Duration.ofMinutes(1));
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

  /** Also waits until the broker has dropped their segment. */
  private void deleteAllRecords() {
    source.admin().deleteRecords(first, Backups.offset(source, first, OffsetSpec.latest())).join();
    await()
        .until(
            () ->
                original.broker(1).replicaStatus().stream()
                    .anyMatch(
                        replica ->
                            replica.getTopic().equals(topic) && replica.getFirstIndex() > 1));
  }

  private JsonObject backUp(String... options) {
    return backups.backUp(
        original,
        Stream.concat(Stream.of("--topic", topic), Stream.of(options)).toArray(String[]::new));
  }

  private String failedRestore(String... options) {
    return backups.fail("restore", replacement, options);
  }

  /** Returns the restored values, and makes room for another restore. */
  private List<String> restoreAndDelete(String... options) {
    backups.restore(replacement, options);
    try (var client = replacement.connect()) {
      List<String> values = Backups.values(client, first);
      client.admin().deleteTopic(topic).join();
      return values;
    }
  }
}
