package io.millrace.cluster.queues;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientDeath;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueAdmin.RecordState;
import io.millrace.client.admin.QueueChange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.errors.InvalidDelayException;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.client.producer.Priority;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.ConsumerTestBase;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests queues through the public client API, against three brokers. */
@Order(1) // It takes the longest, so it starts first.
class QueueConsumerIT extends ConsumerTestBase {

  private static final Duration HOUR = Duration.ofHours(1);
  private static final Duration MOMENT = Duration.ofMillis(200);

  // Leases

  @Test
  void consumersShareAPartitionAndCloseReleasesTheirRecords() throws Exception {
    create(1, spec());
    produce(0, 6, 6);
    var first = consumer(2);
    var held = poll(first, 2);
    var second = consumer(10);
    assertThat(ackAll(poll(second, 4))).containsExactlyInAnyOrder("v2", "v3", "v4", "v5");
    assertThat(counts().inFlight()).isEqualTo(2);

    first.close();
    assertFails(held.get(0).ack(), ErrorCode.CLIENT_CLOSED);
    var released = poll(second, 2);
    assertThat(released).allMatch(record -> record.deliveryCount() == 1);
    assertThat(ackAll(released)).containsExactlyInAnyOrder("v0", "v1");
    assertThatThrownBy(released.get(0)::retry).isInstanceOf(IllegalStateException.class);

    second.close(); // Its long polls must not take the next record.
    produce(6, 1, 1);
    assertThat(ackAll(poll(consumer(1), 1))).containsExactly("v6");
    assertThat(counts().acked()).isEqualTo(7);
    assertThat(readAll(topic)).hasSize(7);
  }

  @Test
  void prefetchIsExactAcrossLeaders() throws Exception {
    create(4, spec());
    var consumer = consumer(1);
    consumer.wakeup();
    assertThat(consumer.poll(HOUR)).isEmpty();
    assertThat(consumer.poll(MOMENT)).isEmpty();
    produce(0, 20, 20);
    for (int i = 0; i < 20; i++) {
      var records = poll(consumer, 1);
      assertThat(counts().inFlight()).isEqualTo(1);
      seen.addAll(ackAll(records));
    }
    assertThat(seen).doesNotHaveDuplicates();
  }

  @Test
  void settlingAnExpiredLeaseFailsAndChangesNothing() throws Exception {
    create(1, spec());
    produce(0, 2, 2);
    var consumer = consumer(10);
    var records = poll(consumer, 2);
    records.get(0).extend(Duration.ofMillis(100)).join();
    assertThat(poll(consumer, 1).get(0).deliveryCount()).isEqualTo(2);

    // Both acks go into one settlement, of which only a part is valid.
    var late = records.get(0).ack();
    records.get(1).ack().join();
    assertThatThrownBy(late::join).hasCauseInstanceOf(LeaseLostException.class);
    assertThat(where(0).state()).isEqualTo(RecordState.IN_FLIGHT);
    assertThat(counts().acked()).isEqualTo(1);
  }

  @Test
  void leaseIsExtendedUntilTheWorkerDies() throws Exception {
    create(1, spec().lease(Duration.ofSeconds(10)));
    produce(0, 1, 1);
    MillraceClient dying = newClient();
    dying.subscribeQueue(
        queueConfig().prefetch(1).build(), record -> new CountDownLatch(1).await());
    await().until(() -> where(0).state() == RecordState.IN_FLIGHT);
    Instant firstDeadline = where(0).until().orElseThrow();
    await().until(() -> where(0).until().orElseThrow().isAfter(firstDeadline));
    assertThat(where(0).attempts()).isEqualTo(1);

    ClientDeath.of(dying);
    assertThat(poll(consumer(1), 1).get(0).deliveryCount()).isEqualTo(2);
  }

  @Test
  @Tag("faults")
  void handlerThatIgnoresItsTimeoutLosesItsRecord() throws Exception {
    create(1, spec().backoff(MOMENT, MOMENT));
    send(ProducerRecord.of(topic, new byte[1], new byte[1]).withHeader("tenant", "anna"));
    var finish = new CompletableFuture<Void>();
    client.subscribeQueue(queueConfig().handlerTimeout(MOMENT).build(), record -> finish.join());
    awaitCounts(counts -> counts.inFlight() == 1);

    // The job does not run in the same client again while that call lasts.
    var other = newClient().queueConsumer(queueConfig().build(), Serdes.string(), Serdes.string());
    var job = poll(other, 1).get(0);
    finish.complete(null);
    assertThat(job.attempt()).isEqualTo(2);
    assertThat(job.header("tenant")).isEqualTo("anna");
  }

  @Test
  void leasesAndAcksSurviveAFailover() throws Exception {
    create(1, spec());
    produce(0, 3, 3);
    var consumer = consumer(1);
    ackAll(poll(consumer, 1));
    var held = poll(consumer, 1);
    int leader =
        await()
            .until(
                () -> client.admin().describeTopic(topic).join().partitions().get(0).leader(),
                id -> id != 0);
    cluster.kill(leader);
    try {
      assertThat(ackAll(held)).containsExactly("v1");
      assertThat(ackAll(poll(consumer, 1))).containsExactly("v2");
    } finally {
      cluster.start(leader);
      cluster.awaitMetadataLeader();
    }
  }

  // Changed settings

  @Test
  void runningWorkerExtendsAShortenedLease() throws Exception {
    create(1, spec().lease(HOUR));
    produce(0, 1, 1);
    var finish = new Semaphore(1);
    client.subscribeQueue(queueConfig().build(), record -> finish.acquire());
    awaitCounts(counts -> counts.acked() == 1);

    alter(QueueChange.builder().lease(Duration.ofSeconds(10)));
    produce(1, 1, 1);

    await().until(() -> where(1).state() == RecordState.IN_FLIGHT);
    Instant firstDeadline = where(1).until().orElseThrow();
    await().until(() -> where(1).until().orElseThrow().isAfter(firstDeadline.plusSeconds(1)));
    assertThat(where(1).attempts()).isEqualTo(1);
    finish.release();
  }

  @Test
  void attemptsAndTtlChangeForExistingRecords() throws Exception {
    create(1, spec().maxAttempts(1));
    produce(0, 3, 3);
    var consumer = consumer(1);
    var first = poll(consumer, 1).get(0);

    alter(QueueChange.builder().maxAttempts(2));
    first.retry(HOUR).join();
    assertThat(where(0).state()).isEqualTo(RecordState.DELAYED);

    var leased = poll(consumer, 1);
    alter(QueueChange.builder().ttl(Duration.ofMillis(1)).deadLetterExpired(true));
    awaitCounts(counts -> counts.deadLettered() == 2);
    assertThat(ackAll(leased)).containsExactly("v1");

    alter(QueueChange.builder().ttl(Duration.ZERO));
    produce(3, 1, 1);
    assertThat(ackAll(poll(consumer, 1))).containsExactly("v3");
  }

  /** Returns when the partition's leader has learned of the change. */
  private void alter(QueueChange.Builder change) {
    QueueSpec altered = queues().alter(group, change.build()).join();
    assertThat(queues().describe(group).join().spec()).isEqualTo(altered);
  }

  // Failures

  @Test
  void lastAttemptHasAPollOfItsOwn() throws Exception {
    create(2, spec().maxAttempts(2));
    produce(0, 10, 10);
    var consumer = consumer(100);
    poll(consumer, 10).forEach(QueueRecord::retry);

    for (int i = 0; i < 10; i++) {
      ackAll(poll(consumer, 1));
    }
  }

  @Test
  void retryCountsAnAttemptAndReleaseDoesNot() throws Exception {
    create(1, spec());
    produce(0, 1, 1);
    var consumer = consumer(1);
    poll(consumer, 1).get(0).release().join();
    poll(consumer, 1).get(0).retry().join();
    var record = poll(consumer, 1).get(0);
    assertThat(record.deliveryCount()).isEqualTo(2);

    assertThatThrownBy(() -> record.retry(Duration.ofDays(31)))
        .isInstanceOf(InvalidDelayException.class);
    assertThatThrownBy(() -> record.extend(Duration.ofDays(1)))
        .isInstanceOf(InvalidDelayException.class);
    assertThat(where(0).state()).isEqualTo(RecordState.IN_FLIGHT);
    record.retry(HOUR).join();
    awaitCounts(counts -> counts.delayed() == 1);
  }

  @Test
  void failedRecordsAreDeadLetteredWithReasonAndOrigin() throws Exception {
    create(1, spec().maxAttempts(3));
    send(record("a", "flaky"), ProducerRecord.of(topic, new byte[] {(byte) 0xff}));
    client.subscribeQueue(
        queueConfig().build(),
        Serdes.string(),
        Serdes.string(),
        record -> {
          seen.add(record.value() + record.deliveryCount());
          throw new IOException("down");
        });
    awaitCounts(counts -> counts.deadLettered() == 2);
    assertThat(seen).containsExactly("flaky1", "flaky2", "flaky3");
    List<FailureHeaders> failures =
        readAll(deadLetterTopic()).stream()
            .map(FailureHeaders::of)
            .sorted(Comparator.comparing(FailureHeaders::originOffset))
            .toList();
    assertThat(failures).extracting(FailureHeaders::attempts).containsExactly(3, 1);
    assertThat(failures).allMatch(f -> f.originTopic().equals(topic) && f.group().equals(group));
    assertThat(failures.get(0).reason()).contains("IOException: down");
    assertThat(failures.get(1).reason()).contains("invalid UTF-8");
  }

  @Test
  void errorStopsTheSubscriptionAndUsesAnAttempt() throws Exception {
    create(1, spec().maxAttempts(1));
    produce(0, 1, 1);
    Error error = new LinkageError("simulated");
    var subscription =
        client.subscribeQueue(
            queueConfig().workers(2).build(),
            record -> {
              throw error;
            });
    assertThatThrownBy(subscription::awaitTermination).hasCause(error);
    awaitCounts(counts -> counts.deadLettered() == 1);
  }

  @Test
  void recordOfTheMaximumSizeStaysUntilItsDeadLetterTopicExists() throws Exception {
    create(1, spec());
    client.admin().deleteTopic(deadLetterTopic()).join();
    int size = client.admin().describeTopic(topic).join().maxRecordBytes();
    send(ProducerRecord.of(topic, new byte[size]));
    poll(consumer(1), 1).get(0).reject("bad").join();
    awaitStuckDeadLetter();
    assertThatThrownBy(() -> queues().skip(group, 0, 0).join())
        .hasMessageContaining("waiting for the dead-letter topic");

    client.admin().createTopic(TopicSpec.of(deadLetterTopic(), 1, 3)).join();
    awaitCounts(counts -> counts.deadLettered() == 1 && counts.dead() == 0);
    assertThat(readAll(deadLetterTopic()).get(0).value()).hasSize(size);
  }

  @Test
  void recordStaysWhileTheDeadLetterTopicIsFull() throws Exception {
    client
        .admin()
        .createTopic(
            TopicSpec.builder(deadLetterTopic())
                .partitions(1)
                .segmentBytes(1 << 20)
                .maxPartitionBytes(2 << 20)
                .build())
        .join();
    create(1, spec());
    byte[] incompressible = new byte[1 << 20];
    new Random(1).nextBytes(incompressible);
    for (int i = 0; i < 4; i++) {
      send(ProducerRecord.of(topic, incompressible));
    }
    client.subscribeQueue(queueConfig().build(), record -> record.reject("bad"));
    awaitStuckDeadLetter();
    awaitCounts(counts -> counts.dead() + counts.deadLettered() == 4);
  }

  @Test
  void deadLetterThatDoesNotFitStaysAndLetsLaterOnesPass() throws Exception {
    client
        .admin()
        .createTopic(
            TopicSpec.builder(deadLetterTopic()).partitions(1).maxRecordBytes(1024).build())
        .join();
    create(1, spec());
    byte[] large = new byte[100_000];
    new Random(1).nextBytes(large);
    send(
        ProducerRecord.of(topic, large),
        ProducerRecord.of(topic, large),
        ProducerRecord.of(topic, new byte[1]));
    client.subscribeQueue(queueConfig().build(), record -> record.reject("bad"));
    awaitCounts(counts -> counts.deadLettered() == 1 && counts.dead() == 2);
    await()
        .untilAsserted(() -> assertThat(partition().problem()).contains("offset 0 are too large"));

    queues().skip(group, 0, 0).join();
    client
        .admin()
        .alterTopic(deadLetterTopic(), TopicChange.builder().maxRecordBytes(1 << 20).build())
        .join();
    awaitCounts(counts -> counts.deadLettered() == 2 && counts.dead() == 0);
    assertThat(readAll(deadLetterTopic()))
        .map(letter -> letter.value().length)
        .containsExactly(1, large.length);
  }

  @Test
  void jobAtTheHeaderLimitHasADeadLetterThatCanBeSentBack() throws Exception {
    create(1, spec());
    var job = ProducerRecord.<byte[], byte[]>of(topic, new byte[1]);
    var header = new Header("h", null);
    assertThatThrownBy(() -> send(job.withHeaders(Collections.nCopies(10_001, header))))
        .hasMessageContaining("the limit is 10000");
    send(job.withHeaders(Collections.nCopies(10_000, header)));
    client.subscribeQueue(queueConfig().build(), record -> record.reject("bad"));
    awaitCounts(counts -> counts.deadLettered() == 1);

    List<Header> copied = readAll(deadLetterTopic()).get(0).headers();
    assertThat(Collections.frequency(copied, header)).isEqualTo(10_000);
    send(job.withHeaders(copied));
    awaitCounts(counts -> counts.deadLettered() == 2);
  }

  private void awaitStuckDeadLetter() {
    await().untilAsserted(() -> assertThat(partition().problem()).contains(deadLetterTopic()));
    assertThat(partition().dead()).isNotEmpty().allMatch(record -> record.reason().contains("bad"));
  }

  // Key order

  @Test
  void keyOrderHoldsAcrossConsumersAndRetries() throws Exception {
    create(2, spec().ordered(true));
    produce(0, 200, 10);
    QueueHandler<byte[], byte[]> handler =
        record -> {
          if (record.record().offset() % 7 == 0 && record.deliveryCount() == 1) {
            record.retry();
          } else {
            see(record.record());
          }
        };
    for (int i = 0; i < 3; i++) {
      newClient().subscribeQueue(queueConfig().workers(3).build(), handler);
    }
    awaitCounts(counts -> counts.acked() == 200);
    var byKey =
        seen.stream()
            .map(value -> Integer.valueOf(value.substring(1)))
            .collect(Collectors.groupingBy(number -> number % 10));
    assertThat(byKey.values())
        .hasSize(10)
        .allSatisfy(numbers -> assertThat(numbers).hasSize(20).isSorted());
  }

  @Test
  void failedRecordBlocksOnlyItsKeyUntilRetriedOrSkipped() throws Exception {
    create(1, spec().ordered(true).blockKeyOnFailure(true));
    send(record("a", "a1"), record("a", "a2"), record("b", "b1"));
    var consumer = consumer(1);
    poll(consumer, 1).get(0).reject("bad").join();
    assertThat(ackAll(poll(consumer, 1))).containsExactly("b1");
    assertThat(where(1).state()).isEqualTo(RecordState.BLOCKED);
    assertThat(partition().dead()).extracting(QueueAdmin.RecordStatus::key).containsExactly("a");
    assertFails(queues().skip(group, 0, 1), ErrorCode.REJECTED);

    queues().retry(group, 0, 0).join();
    var again = poll(consumer, 1).get(0);
    assertThat(again.value()).isEqualTo("a1");
    again.reject("still bad").join();
    queues().skip(group, 0, 0).join();
    assertThat(ackAll(poll(consumer, 1))).containsExactly("a2");
    assertThat(readAll(deadLetterTopic())).map(ConsumerTestBase::value).containsExactly("a1");
  }

  // Delivery options

  @Test
  void delayedRecordIsNotEarlyAndDoesNotHoldUpOthers() throws Exception {
    create(1, spec());
    long due = System.currentTimeMillis() + 700;
    send(
        record("a", "later").withDelay(HOUR),
        record("a", "soon").withDelay(Duration.ofMillis(700)));
    var records = poll(consumer(5), 1);
    assertThat(System.currentTimeMillis()).isGreaterThanOrEqualTo(due);
    assertThat(ackAll(records)).containsExactly("soon");
    assertThat(where(0).state()).isEqualTo(RecordState.DELAYED);
    assertThatThrownBy(() -> record("a", "x").withDelay(Duration.ofDays(31)))
        .isInstanceOf(InvalidDelayException.class);
    assertThatThrownBy(() -> record("a", "x").withDelay(HOUR).withTtl(MOMENT))
        .isInstanceOf(InvalidDelayException.class);
  }

  @Test
  void recordsExpireByTheirOwnTtlOrTheQueues() throws Exception {
    create(1, spec());
    var strict =
        QueueSpec.builder(group + "-ttl", topic).ttl(MOMENT).deadLetterExpired(true).build();
    queues().create(strict).join();
    send(record("a", "short").withTtl(MOMENT), record("a", "long").withTtl(HOUR));
    awaitCounts(counts -> counts.expired() == 1);
    assertThat(ackAll(poll(consumer(5), 1))).containsExactly("long");
    await().until(() -> readAll(strict.deadLetterTopic()).size() == 2);
  }

  @Test
  void higherPrioritiesOvertakeLowerOnes() throws Exception {
    create(1, spec());
    send(
        record("a", "low").withPriority(Priority.LOW),
        record("a", "normal"),
        record("a", "high").withPriority(Priority.HIGH));
    assertThat(ackAll(poll(consumer(10), 3))).containsExactly("high", "normal", "low");
  }

  @Test
  void repeatedMessageIdIsDeliveredOnce() throws Exception {
    create(3, spec().dedupWindow(HOUR));
    for (int i = 0; i < 8; i++) {
      send(
          ProducerRecord.<byte[], byte[]>of(topic, ("v" + i).getBytes(UTF_8))
              .withMessageId("id" + i % 2));
    }
    assertThat(ackAll(poll(consumer(10), 2))).containsExactlyInAnyOrder("v0", "v1");
    awaitCounts(counts -> counts.duplicates() == 6);
  }

  @Test
  void filtersSelectByKeyAndHeader() throws Exception {
    create(1, spec().filterKey("order.*.created", "audit").filterHeader("region", "eu"));
    send(
        record("order.7.created", "wildcard").withHeader("region", "eu"),
        record("audit", "exact").withHeader("region", "eu"),
        record("order.7.paid", "other key").withHeader("region", "eu"),
        record("audit", "other header").withHeader("region", "us"),
        record("audit", "no header"));
    assertThat(ackAll(poll(consumer(10), 2))).containsExactly("wildcard", "exact");
    awaitCounts(counts -> counts.filtered() == 3);
  }

  // Administration

  @Test
  void startsAtLatestThenIsPurgedAndDeleted() throws Exception {
    createTopic(1);
    produce(0, 5, 5);
    QueueSpec spec = spec().startAtLatest(true).filterKey("#").build();
    assertThat(queues().create(spec).join().spec()).isEqualTo(spec);
    assertFails(queues().create(spec), ErrorCode.QUEUE_EXISTS);
    produce(5, 3, 3);
    assertThat(queues().purge(group).join()).isEqualTo(3);
    produce(8, 1, 1);
    var consumer = consumer(5);
    assertThat(ackAll(poll(consumer, 1))).containsExactly("v8");

    queues().delete(group).join();
    assertThat(queues().list().join()).doesNotContain(spec);
    assertThatThrownBy(() -> consumer.poll(LONG)).hasMessageContaining("UNKNOWN_QUEUE");
  }

  @Test
  void pausedSubscriptionLeavesItsRecordsToOthersWithoutUsingAnAttempt() throws Exception {
    create(1, spec());
    var paused =
        client.subscribeQueue(
            queueConfig().build(), Serdes.string(), Serdes.string(), job -> seen.add(job.value()));
    produce(0, 1, 1);
    awaitCounts(counts -> counts.acked() == 1);
    paused.pause();
    produce(1, 3, 3);
    try (var other = consumer(10)) {
      var records = poll(other, 3);
      assertThat(records).allMatch(record -> record.deliveryCount() == 1);
      ackAll(records);
    }
    produce(4, 1, 1);
    paused.resume();
    awaitCounts(counts -> counts.acked() == 5);
    assertThat(seen).containsExactly("v0", "v4");
  }

  @Test
  void deletingTheTopicStopsItsConsumers() throws Exception {
    create(1, spec());
    var consumer = consumer(1);
    assertThat(consumer.poll(MOMENT)).isEmpty();
    client.admin().deleteTopic(topic).join();
    assertThatThrownBy(() -> consumer.poll(LONG)).hasMessageContaining("UNKNOWN_QUEUE");
  }

  @Test
  void invalidDefinitionCreatesNothing() throws Exception {
    assertFails(queues().create(spec().build()), ErrorCode.UNKNOWN_TOPIC);
    createTopic(1);
    assertFails(queues().create(spec().filterKey("order.cre*").build()), ErrorCode.INVALID_FILTER);
    assertFails(queues().create(spec().blockKeyOnFailure(true).build()), ErrorCode.INVALID_SETTING);
    assertFails(queues().describe(group), ErrorCode.UNKNOWN_QUEUE);
    assertThat(client.admin().listTopics().join()).doesNotContain(deadLetterTopic());
  }

  @Test
  void nameOfAQueueCannotBeUsedForAConsumerGroup() throws Exception {
    create(1, spec());
    produce(0, 1, 1);
    var member = client.consumer(config().build());
    assertThatThrownBy(() -> member.poll(LONG)).hasMessageContaining("WRONG_GROUP_TYPE");
    GroupAdmin groups = client.admin().groups();
    assertFails(
        groups.reset(group, Map.of(partitions(1).get(0), 1L), true), ErrorCode.WRONG_GROUP_TYPE);
    assertFails(groups.delete(group, true), ErrorCode.WRONG_GROUP_TYPE);
    awaitCounts(counts -> counts.ready() == 1);
  }

  @Test
  void nameOfAConsumerGroupCannotBeUsedForAQueue() throws Exception {
    createTopic(1);
    produce(0, 1, 1);
    try (var member = client.consumer(config().build())) {
      assertThat(member.poll(LONG)).hasSize(1);
    }
    assertFails(queues().create(spec().build()), ErrorCode.WRONG_GROUP_TYPE);
    assertThatThrownBy(() -> consumer(1).poll(LONG)).hasMessageContaining("WRONG_GROUP_TYPE");
    assertThat(client.admin().listTopics().join()).doesNotContain(deadLetterTopic());
  }

  private QueueAdmin queues() {
    return client.admin().queues();
  }

  /** Leases outlast a test, so a record that returns was settled or released. */
  private QueueSpec.Builder spec() {
    return QueueSpec.builder(group, topic)
        .lease(HOUR)
        .backoff(Duration.ofMillis(1), Duration.ofMillis(10));
  }

  private String deadLetterTopic() {
    return spec().build().deadLetterTopic();
  }

  private void create(int partitions, QueueSpec.Builder spec) throws Exception {
    createTopic(partitions);
    assertThat(queues().create(spec.build()).join().errors()).isEmpty();
  }

  @SafeVarargs
  private void send(ProducerRecord<byte[], byte[]>... records) {
    List<CompletableFuture<?>> acks = new ArrayList<>();
    try (var producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofMinutes(1)).build())) {
      for (var record : records) {
        acks.add(producer.send(record));
      }
    }
    acks.forEach(CompletableFuture::join);
  }

  private QueueConsumerConfig.Builder queueConfig() {
    return QueueConsumerConfig.builder(group);
  }

  private QueueConsumer<String, String> consumer(int prefetch) {
    return client.queueConsumer(
        queueConfig().prefetch(prefetch).build(), Serdes.string(), Serdes.string());
  }

  private static List<QueueRecord<String, String>> poll(
      QueueConsumer<String, String> consumer, int count) {
    List<QueueRecord<String, String>> records = new ArrayList<>();
    while (records.size() < count) {
      assertThat(records.addAll(consumer.poll(LONG))).as("%s", consumer.problem()).isTrue();
    }
    assertThat(records).hasSize(count);
    return records;
  }

  private static List<String> ackAll(List<QueueRecord<String, String>> records) {
    records.stream().map(QueueRecord::ack).toList().forEach(CompletableFuture::join);
    return records.stream().map(QueueRecord::value).toList();
  }

  private QueueAdmin.Counts counts() {
    return queues().describe(group).join().counts();
  }

  private void awaitCounts(Predicate<QueueAdmin.Counts> condition) {
    await().until(this::counts, condition);
  }

  private QueueAdmin.PartitionStatus partition() {
    return queues().describe(group).join().partitions().get(0);
  }

  private QueueAdmin.RecordStatus where(long offset) {
    return queues().where(group, 0, offset).join();
  }

  private static void assertFails(CompletableFuture<?> call, ErrorCode code) {
    assertThatThrownBy(call::join)
        .cause()
        .isInstanceOfSatisfying(
            MillraceException.class, e -> assertThat(e.code()).as(e.getMessage()).isEqualTo(code));
  }
}
