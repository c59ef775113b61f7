package io.millrace.cluster.queues;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.api.FakeConnection;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.GroupWire;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueSettleRequest;
import io.millrace.protocol.message.RequestContext;
import io.millrace.queue.QueueApis;
import io.millrace.queue.QueueExtension;
import io.millrace.queue.engine.Received;
import io.millrace.queue.state.Queues;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;

/** The broker's side of queue groups: failover, dead letters, retention and definitions. */
class QueueBrokerIT {

  private static final Duration WAIT = Duration.ofMillis(ClusterFixture.WAIT_MILLIS);

  @TempDir static Path directory;
  private static ClusterFixture cluster;

  private MillraceClient client;
  private Admin admin;
  private Producer<String, String> producer;

  /** The name of both the topic and the queue. */
  private String name;

  private long lastLease;

  @BeforeAll
  static void startCluster() throws IOException {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .http()
            .directory(directory)
            .setting("retention.check.interval.millis", 100)
            .start();
  }

  @AfterAll
  static void stopCluster() throws IOException {
    cluster.close();
  }

  @BeforeEach
  void createTopic(TestInfo test) {
    name = test.getTestMethod().orElseThrow().getName();
    connect();
    admin.createTopic(TopicSpec.builder(name).replicas(3).segmentBytes(64 << 10).build()).join();
  }

  private void connect() {
    client = cluster.connect();
    admin = client.admin();
    producer = client.producer(Serdes.string(), Serdes.string());
  }

  @AfterEach
  void disconnect() {
    client.close();
  }

  @Test
  void leasesAttemptsAndMessageIdsSurviveFailoverAndRestart() throws IOException {
    create(queue().ordered(true).dedupWindow(Duration.ofHours(1)));
    for (String id : List.of("a1", "b1", "c1", "b2", "c2")) {
      producer.send(ProducerRecord.of(name, id.substring(0, 1), id).withMessageId(id)).join();
    }
    var consumer = consumer();
    var heads = receive(consumer, 3);
    heads.get(0).ack().join();
    heads.get(1).retry(Duration.ofHours(1)).join();

    int leader = cluster.leaderOf(name, 0);
    cluster.kill(leader);
    heads.get(2).ack().join();
    assertThat(receiveAndAck(consumer).value()).isEqualTo("c2");
    cluster.start(leader);
    disconnect();
    cluster.ids().forEach(cluster::stop);
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    connect();
    consumer = consumer();

    producer.send(ProducerRecord.of(name, "a", "a1").withMessageId("a1")).join();
    awaitCounts(counts -> counts.duplicates() == 1 && counts.acked() == 3 && counts.blocked() == 1);
    assertThat(admin.queues().where(name, 0, 1).join().attempts()).isEqualTo(1);
    admin.queues().retry(name, 0, 1).join();
    assertThat(receiveAndAck(consumer).value()).isEqualTo("b1");
    assertThat(receiveAndAck(consumer).value()).isEqualTo("b2");
  }

  @Test
  void readyFollowerKnowsTheMessageIdsWithoutReadingTheirRecords() throws IOException {
    create(queue().dedupWindow(Duration.ofHours(1)));
    int jobs = 10_000;
    int follower = cluster.leaderOf(name, 0) % 3 + 1;
    for (int i = 0; i < jobs; i++) {
      producer.send(
          ProducerRecord.of(name, "key", "job")
              .withMessageId("id" + i)
              .withTtl(Duration.ofMillis(1)));
    }
    awaitCounts(counts -> counts.expired() == jobs);
    cluster.stop(follower);
    Files.deleteIfExists(DataLayout.queueIndex(cluster.dataDirectory(follower)).resolve("CURRENT"));
    cluster.start(follower);
    var ready = URI.create(cluster.httpUrl(follower) + "/health/ready").toURL();
    await().until(() -> ((HttpURLConnection) ready.openConnection()).getResponseCode() == 200);

    admin.deleteRecords(new TopicPartition(name, 0), 1).join();
    cluster.moveLeader(name, 0, follower);
    producer.send(ProducerRecord.of(name, "key", "again").withMessageId("id0")).join();
    producer.send(ProducerRecord.of(name, "key", "new").withMessageId("new")).join();

    assertThat(receiveAndAck(consumer()).value()).isEqualTo("new");
  }

  @Test
  void brokerThatIsBuildingItsIndexesGetsNoLeadership() {
    int leader = cluster.leaderOf(name, 0);
    int follower = leader % 3 + 1;
    var loading = new AtomicBoolean(true);
    BrokerInternals.servicesOf(cluster.broker(follower)).avoidLeadershipWhile(loading::get);
    UUID topicId = admin.describeTopic(name).join().id();
    try {
      // A transfer can still succeed until the follower's next ping has arrived.
      await()
          .until(
              () -> {
                cluster.moveLeader(name, 0, leader);
                var result =
                    BrokerInternals.moveLeader(cluster.broker(leader), topicId, 0, follower).join();
                return result.toInfo().getText().contains("building its indexes");
              });
    } finally {
      loading.set(false);
    }
    cluster.moveLeader(name, 0, follower);
  }

  @Test
  void workerThatHasSeenNewerMetadataIsServed() throws IOException {
    create(queue());
    int leader = cluster.leaderOf(name, 0);
    var services = BrokerInternals.servicesOf(cluster.broker(leader));
    var definition =
        await()
            .until(
                () -> Queues.of(services.metadata().state()).byName().get(name), Objects::nonNull);
    var request =
        QueueSettleRequest.newBuilder()
            .setContext(RequestContext.newBuilder().setMetadataIndex(Long.MAX_VALUE))
            .setQueue(name)
            .setQueueId(definition.getId())
            .build();

    try (var wire = new GroupWire(cluster)) {
      assertThat(wire.call(leader, ApiKind.QUEUE_SETTLE, request).error().getCode()).isZero();
    }
  }

  @Test
  void unsentResponsesOfOneQueueDoNotStopAnother() {
    create(queue());
    create(QueueSpec.builder("slow", name).lease(Duration.ofHours(1)));
    for (int i = 0; i < 70; i++) {
      producer.send(ProducerRecord.of(name, "key", "x".repeat(1_000_000))).join();
    }
    List<Received> unsent = new ArrayList<>();
    try {
      assertThatThrownBy(
              () -> Stream.generate(() -> leaseWithoutSending("slow")).forEach(unsent::add))
          .hasMessageContaining("retry later");

      assertThatNoException().isThrownBy(() -> unsent.add(leaseWithoutSending(name)));
    } finally {
      unsent.forEach(response -> response.release().run());
    }
  }

  private Received leaseWithoutSending(String queue) {
    var leader = BrokerInternals.servicesOf(cluster.broker(cluster.leaderOf(name, 0)));
    var request =
        QueueReceiveRequest.newBuilder()
            .addPartitions(0)
            .setLease(++lastLease)
            .setMaxRecords(10)
            .build();
    var definition = Queues.of(leader.metadata().state()).byName().get(queue);
    var sources = List.of(new QueueApis.Source(definition, request));
    QueueApis apis = leader.extension(QueueExtension.class).apis();
    return await()
        .until(
            () -> apis.receiveAscending(sources, 1000, new FakeConnection()).join().received(),
            response -> !response.batches().isEmpty());
  }

  @Test
  void deletedPartitionLeavesTheHeap() {
    create(queue());
    producer.send(ProducerRecord.of(name, "key", "job")).join();
    try (var consumer = consumer()) {
      receiveAndAck(consumer);
    }
    var leader = BrokerInternals.servicesOf(cluster.broker(cluster.leaderOf(name, 0)));
    UUID topicId = admin.describeTopic(name).join().id();
    var partition = new WeakReference<>(requireNonNull(leader.partitions().find(topicId, 0)));

    admin.queues().delete(name).join();
    admin.deleteTopic(name).join();

    await()
        .pollInterval(Duration.ofSeconds(1))
        .until(
            () -> {
              System.gc();
              return partition.refersTo(null);
            });
  }

  @Test
  void deadLetterStaysUntilItsTopicCanTakeIt() {
    String target = create(queue()).deadLetterTopic();
    admin.deleteTopic(target).join();
    byte[] noise = new byte[750_000];
    new Random(1).nextBytes(noise);
    String value = Base64.getEncoder().encodeToString(noise);
    producer.send(ProducerRecord.of(name, "first", value));
    producer.send(ProducerRecord.of(name, "second", value));
    receive(consumer(), 2).forEach(record -> record.reject("no such account").join());
    awaitProblem("does not exist", 2);

    // The target's record size limit applies, and so does its partition size limit.
    admin
        .createTopic(
            TopicSpec.builder(target).maxRecordBytes(1024).maxPartitionBytes(1 << 20).build())
        .join();
    awaitProblem("too large", 2);
    admin.alterTopic(target, TopicChange.builder().maxRecordBytes(800_000).build()).join();
    awaitProblem("PARTITION_FULL", 1);
    admin.alterTopic(target, TopicChange.builder().maxPartitionBytes(0).build()).join();
    awaitCounts(counts -> counts.deadLettered() == 2 && counts.unfinished() == 0);

    name = "inspector";
    create(QueueSpec.builder(name, target).filterKey("second"));
    var letter = receiveAndAck(consumer());
    assertThat(letter.value()).isEqualTo(value);
    assertThat(FailureHeaders.of(letter.record()))
        .extracting(FailureHeaders::originOffset, FailureHeaders::attempts, FailureHeaders::reason)
        .containsExactly(1L, 1, "no such account");
  }

  @Test
  void retentionStopsAtTheFirstUnfinishedRecord() {
    create(queue());
    for (int i = 0; i < 5; i++) {
      producer.send(ProducerRecord.of(name, "x".repeat(70_000))).join(); // One segment each.
    }
    var records = receive(consumer(), 5);
    Stream.of(0, 1, 4).forEach(i -> records.get(i).ack().join());
    admin.alterTopic(name, TopicChange.builder().retention(Duration.ofSeconds(1)).build()).join();
    await().during(Duration.ofSeconds(1)).until(() -> logStartOffset() == 2);

    admin.deleteRecords(new TopicPartition(name, 0), 3).join();
    awaitCounts(counts -> counts.lost() == 1 && counts.unfinished() == 1);
    admin.queues().delete(name).join();
    await().until(() -> logStartOffset() == 5);
  }

  @Test
  void deliversPartsOfACompressedBatchAndPurgesTheRest() {
    producer.send(ProducerRecord.of(name, "odd", "before the queue")).join();
    create(queue().startAtLatest(true).filterKey("odd"));
    var config =
        ProducerConfig.builder()
            .compression(Compression.GZIP)
            .linger(Duration.ofSeconds(1))
            .build();
    try (var batching = client.producer(config, Serdes.string(), Serdes.string())) {
      for (int i = 0; i < 6; i++) {
        batching.send(ProducerRecord.of(name, i % 2 == 0 ? "even" : "odd", ("" + i).repeat(500)));
      }
    }
    assertThat(receive(consumer(), 3))
        .extracting(record -> record.value().charAt(0))
        .containsExactly('1', '3', '5');
    assertThat(admin.queues().purge(name).join()).isEqualTo(3);
    awaitCounts(counts -> counts.filtered() == 3 && counts.unfinished() == 0);
  }

  @Test
  void rejectsConflictingDefinitions() {
    assertFails(
        admin.queues().create(queue().filterKey("order*").build()), ErrorCode.INVALID_FILTER);
    assertThat(admin.listTopics().join()).doesNotContain(queue().build().deadLetterTopic());
    create(queue());
    assertFails(admin.queues().create(queue().maxAttempts(9).build()), ErrorCode.QUEUE_EXISTS);
    var compact = TopicChange.builder().cleanupPolicy(CleanupPolicy.COMPACT).build();
    assertFails(admin.alterTopic(name, compact), ErrorCode.INVALID_SETTING);

    admin.deleteTopic(name).join();
    assertFails(admin.queues().describe(name), ErrorCode.UNKNOWN_QUEUE);
    admin.createTopic(TopicSpec.builder(name).cleanupPolicy(CleanupPolicy.COMPACT).build()).join();
    assertFails(admin.queues().create(queue().build()), ErrorCode.INVALID_SETTING);
  }

  private QueueSpec.Builder queue() {
    return QueueSpec.builder(name, name).lease(Duration.ofHours(1));
  }

  private QueueSpec create(QueueSpec.Builder spec) {
    return admin.queues().create(spec.build()).join().spec();
  }

  private QueueConsumer<String, String> consumer() {
    return client.queueConsumer(
        QueueConsumerConfig.builder(name).prefetch(10).build(), Serdes.string(), Serdes.string());
  }

  private static List<QueueRecord<String, String>> receive(
      QueueConsumer<String, String> consumer, int count) {
    List<QueueRecord<String, String>> records = new ArrayList<>();
    while (records.size() < count) {
      assertThat(records.addAll(consumer.poll(WAIT))).as("records after %s", records).isTrue();
    }
    assertThat(records).hasSize(count);
    return records;
  }

  private static QueueRecord<String, String> receiveAndAck(QueueConsumer<String, String> consumer) {
    var record = receive(consumer, 1).get(0);
    record.ack().join();
    return record;
  }

  private void awaitCounts(Predicate<QueueAdmin.Counts> condition) {
    await().until(() -> admin.queues().describe(name).join().counts(), condition);
  }

  private void awaitProblem(String text, int dead) {
    await()
        .until(
            () -> admin.queues().describe(name).join().partitions(),
            all ->
                all.stream()
                    .anyMatch(
                        status -> status.problem().contains(text) && status.dead().size() == dead));
  }

  private long logStartOffset() {
    TopicPartition partition = new TopicPartition(name, 0);
    return admin
        .listOffsets(List.of(partition), OffsetSpec.earliest())
        .join()
        .get(partition)
        .offset();
  }

  private static void assertFails(CompletableFuture<?> call, ErrorCode code) {
    assertThatThrownBy(call::join).cause().hasFieldOrPropertyWithValue("code", code);
  }
}
