package io.millrace.cluster.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.LocalDisk;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Backups and restores while applications run and brokers fail. */
@Tag("faults")
class BackupFaultsIT {

  private static final int PARTITIONS = 6;
  private static final TopicPartition FIRST = new TopicPartition("t", 0);

  private final AtomicBoolean running = new AtomicBoolean(true);
  private Backups backups;

  @BeforeEach
  void createDirectory(@TempDir Path directory) {
    backups = new Backups(directory);
  }

  @Test
  void exactlyOnceApplicationContinuesFromEverySnapshot() throws Exception {
    int orders = 30_000;
    try (var cluster =
        ClusterFixture.builder()
            .topic("orders", PARTITIONS)
            .topic("debits", PARTITIONS)
            .topic("credits", PARTITIONS)
            .start()) {
      try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
        IntStream.range(0, orders)
            .forEach(i -> producer.send(ProducerRecord.of("orders", "k" + i, "" + i)));
      }
      var application = inBackground(() -> bookOrders(cluster, 5));
      for (int broker = 1; broker <= 3; broker++) {
        int booked = numbers(cluster, "debits").size();
        await().until(() -> numbers(cluster, "debits").size() > booked);
        backups.backUp(cluster);
        killDuringBackup(cluster, broker);
        cluster.start(broker);
      }
      running.set(false);
      application.join();
    }

    for (int snapshot = 1; snapshot <= 6; snapshot++) {
      try (var cluster = ClusterFixture.builder().start()) {
        backups.restore(cluster, "--snapshot=" + snapshot);
        assertThat(numbers(cluster, "debits"))
            .isEqualTo(numbers(cluster, "credits"))
            .hasSizeBetween(1, orders - 1);
        assertThat(cluster.client().admin().transactions().listAll().join()).hasSize(1);

        running.set(true);
        var application = inBackground(() -> bookOrders(cluster, 1000));
        await()
            .until(
                () ->
                    cluster
                            .client()
                            .admin()
                            .committedOffsets("books", partitionsOf("orders"))
                            .join()
                            .values()
                            .stream()
                            .mapToLong(CommittedOffset::offset)
                            .sum()
                        == orders);
        running.set(false);
        application.join();
        assertThat(numbers(cluster, "debits"))
            .isEqualTo(numbers(cluster, "credits"))
            .isEqualTo(IntStream.range(0, orders).boxed().toList());
      }
    }
  }

  /** Kills a broker once the backup has its cut, and has begun to write. */
  private void killDuringBackup(ClusterFixture cluster, int broker) throws IOException {
    Path debits = backups.directory().resolve("topics/debits");
    new LocalDisk().deleteTree(debits); // The run copies these entries again.
    var backup = inBackground(() -> backups.backUp(cluster));
    while (!Files.exists(debits) && !backup.isDone()) {
      Thread.onSpinWait();
    }
    cluster.kill(broker);
    backup.join();
  }

  /** Writes a debit and a credit for each order, in one transaction with the order's offset. */
  private void bookOrders(ClusterFixture cluster, int ordersPerTransaction) {
    var config =
        ConsumerConfig.builder("books", "orders")
            .ackMode(AckMode.MANUAL)
            .prefetch(ordersPerTransaction);
    while (running.get()) {
      try (var client = cluster.connect();
          var consumer = client.consumer(config.build(), Serdes.string(), Serdes.string());
          var producer = client.transactionalProducer("books", Serdes.string(), Serdes.string())) {
        while (running.get()) {
          var orders = consumer.poll(Duration.ofMillis(100));
          producer.transact(
              transaction -> {
                for (var order : orders) {
                  transaction.send(ProducerRecord.of("debits", order.key(), order.value()));
                  transaction.send(ProducerRecord.of("credits", order.value(), order.value()));
                }
                transaction.ack(consumer, orders);
              });
        }
      } catch (TransactionAbortedException e) {
        System.out.println("Restarting the application: " + e.getMessage());
      }
    }
  }

  /** Each number is sent, to another partition, once the previous one is acknowledged. */
  @Test
  void snapshotHasEveryRecordThatWasAcknowledgedBeforeOneOfItsOwn() throws Exception {
    try (var cluster = ClusterFixture.builder().topic("t", PARTITIONS).topic("idle", 60).start();
        var single = ClusterFixture.builder().brokers(1).start()) {
      var producer =
          cluster
              .client()
              .producer(
                  ProducerConfig.builder().linger(Duration.ZERO).build(),
                  Serdes.string(),
                  Serdes.string());
      var chain =
          inBackground(
              () -> {
                for (int i = 0; running.get(); i++) {
                  producer.send(ProducerRecord.of("t", i % PARTITIONS, "", "" + i)).join();
                }
              });
      for (int i = 0; i < 40; i++) {
        backups.backUp(cluster, "--topic=t");
        backups.restore(single, "--replicas=1");
        List<Integer> numbers = numbers(single, "t");
        assertThat(numbers).isEqualTo(IntStream.range(0, numbers.size()).boxed().toList());
        single.client().admin().deleteTopic("t").join();
      }
      running.set(false);
      chain.join();
    }
  }

  @Test
  void backupEndsAlthoughRetentionAndCompactionOvertakeIt() throws Exception {
    try (var cluster =
            ClusterFixture.builder()
                .brokers(1)
                .setting("retention.check.interval.millis", 50)
                .start();
        var target = ClusterFixture.builder().brokers(1).start()) {
      var admin = cluster.client().admin();
      admin
          .createTopic(TopicSpec.builder("t").partitions(20).retentionBytes(1 << 20).build())
          .join();
      admin
          .createTopic(
              TopicSpec.builder("c")
                  .partitions(20)
                  .set("cleanup-policy", "compact")
                  .segmentBytes(65_536)
                  .build())
          .join();
      var producer = cluster.client().producer();
      var load =
          inBackground(
              () -> {
                for (int i = 0; running.get(); i++) {
                  producer.send(
                      ProducerRecord.of(
                          i % 3 == 0 ? "c" : "t", new byte[] {(byte) i}, new byte[30_000]));
                }
              });
      await().until(() -> Backups.offset(cluster.client(), FIRST, OffsetSpec.earliest()) > 0);

      backups.backUp(cluster);

      running.set(false);
      load.join();
      backups.restore(target);
    }
  }

  @Test
  void restoreSurvivesAPowerLossAndContinuesWithoutOneBroker() throws Exception {
    int records = backUpLargePartition();
    try (var cluster = ClusterFixture.builder().start()) {
      interruptRestore(cluster);
      cluster.start(1);
      cluster.start(2);
      assertThat(cluster.client().admin().listTopics().join()).isEmpty();

      assertThat(backups.restore(cluster, "--replicas=3").get("copiedRecords").getAsInt())
          .isLessThan(records);

      cluster.start(3);
      await()
          .until(
              () ->
                  cluster.broker(3).replicaStatus().stream()
                      .anyMatch(replica -> replica.getHighWatermark() == records));
      await().untilAsserted(() -> assertThat(uploads(cluster, 3)).isEmptyDirectory());
    }
  }

  @Test
  void cancelDeletesTheUpload() throws Exception {
    backUpLargePartition();
    try (var cluster = ClusterFixture.builder().start()) {
      interruptRestore(cluster);
      for (int broker : cluster.ids()) {
        cluster.start(broker);
      }

      assertThat(backups.restore(cluster, "--cancel").get("cancelled").getAsBoolean()).isTrue();

      await().untilAsserted(() -> assertThat(uploads(cluster, 1)).isEmptyDirectory());
    }
  }

  private int backUpLargePartition() throws Exception {
    int records = 400;
    try (var cluster = ClusterFixture.builder().brokers(1).topic("t", 1).start()) {
      var producer = cluster.client().producer();
      IntStream.range(0, records)
          .forEach(i -> producer.send(ProducerRecord.of("t", new byte[500_000])).join());
      backups.backUp(cluster);
    }
    return records;
  }

  /** Cuts the power after the brokers have fsynced a part of the upload. */
  private void interruptRestore(ClusterFixture cluster) throws IOException {
    var restore =
        inBackground(
            () ->
                assertThat(backups.fail("restore", cluster, "--replicas=3"))
                    .contains("run the same command"));
    await()
        .pollInterval(Duration.ofMillis(1))
        .ignoreExceptions()
        .until(
            () -> {
              try (Stream<Path> files = Files.walk(uploads(cluster, 1))) {
                return files.mapToLong(file -> file.toFile().length()).sum() > 70 << 20;
              }
            });
    cluster.powerLoss();
    restore.join();
  }

  private static Path uploads(ClusterFixture cluster, int broker) {
    return DataLayout.topics(cluster.dataDirectory(broker)).resolve(DataLayout.RESTORE);
  }

  @Test
  void entriesThatTheClusterHasLostAreNotMixedWithTheirSuccessors() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).start();
        var target = ClusterFixture.builder().brokers(1).start()) {
      cluster
          .client()
          .admin()
          .createTopic(TopicSpec.builder("t").set("fsync", "os").build())
          .join();
      sendNumbers(cluster, 0);
      backups.backUp(cluster);
      cluster.powerLoss();
      cluster.start(1);
      sendNumbers(cluster, 100);
      backups.backUp(cluster);

      backups.restore(target);

      assertThat(Backups.values(target.client(), FIRST))
          .hasSizeLessThan(200)
          .isEqualTo(Backups.values(cluster.client(), FIRST));
    }
  }

  private static void sendNumbers(ClusterFixture cluster, int first) {
    try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
      IntStream.range(first, first + 100)
          .forEach(i -> producer.send(ProducerRecord.of("t", "" + i)).join());
    }
  }

  private static CompletableFuture<Void> inBackground(Executable task) {
    return CompletableFuture.runAsync(
        () -> Assertions.assertDoesNotThrow(task), runnable -> new Thread(runnable).start());
  }

  private static List<TopicPartition> partitionsOf(String topic) {
    return IntStream.range(0, PARTITIONS).mapToObj(i -> new TopicPartition(topic, i)).toList();
  }

  private static List<Integer> numbers(ClusterFixture cluster, String topic) {
    try (var client = cluster.connect()) {
      return partitionsOf(topic).stream()
          .flatMap(each -> Backups.values(client, each).stream())
          .map(Integer::valueOf)
          .sorted()
          .toList();
    }
  }
}
