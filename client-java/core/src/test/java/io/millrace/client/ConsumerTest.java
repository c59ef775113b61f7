package io.millrace.client;

import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.FetchRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests both delivery styles, the acknowledgement modes and the prefetch limit. */
class ConsumerTest extends ConsumerFixture {

  // The two styles

  @Test
  void handlesRecordsInOrderAndCommitsThem() {
    produce("one", 0, 0, 300);
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 300);
    assertThat(seen).isEqualTo(numbers(0, 300));
    await().until(() -> committed("one", 0) == 300);
    assertThat(consumer.stats().handled()).isEqualTo(300);
    assertThat(consumer.assignment()).containsExactly(new TopicPartition("one", 0));

    consumer.close();
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();
    assertThat(cluster.members("g")).isEmpty();
  }

  @Test
  void pauseCoversQueuedRecordsAndLaterPartitions() {
    Subscription consumer = client.subscribe(config("later").build(), this::see);
    consumer.pause();
    await().until(() -> consumer.problem().orElse("").contains("'later' does not exist"));
    cluster.createTopic("later", 1);
    produce("later", 0, 0, 5);
    await().until(() -> consumer.stats().unacknowledged() == 5);
    assertThat(seen).isEmpty();
    assertThat(consumer.health()).contains("paused by the application");

    consumer.resume();
    await().until(() -> committed("later", 0) == 5 && consumer.problem().isEmpty());
    assertThat(seen).isEqualTo(numbers(0, 5));
  }

  @Test
  void closingTheClientStopsAllMembersBeforeItWaitsForAny() throws Exception {
    produce("one", 0, 0, 1);
    var mayFinish = new CountDownLatch(1);
    RecordHandler<byte[], byte[]> handler =
        record -> {
          see(record);
          mayFinish.await();
        };
    Subscription first = client.subscribe(config("one").build(), handler);
    Subscription second = client.subscribe(ConsumerConfig.builder("h", "one").build(), handler);
    await().until(() -> seen.size() == 2);

    Thread closing = new Thread(() -> client.close(Duration.ofHours(1)));
    closing.start();
    await().until(() -> first.assignment().isEmpty() && second.assignment().isEmpty());
    mayFinish.countDown();
    closing.join();
    assertThat(committed("one", 0)).isOne();
    assertThat(cluster.committed("h", "one", 0)).isOne();
  }

  @Test
  void nextPollAcknowledgesThePreviousOne() {
    produce("one", 0, 0, 20);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").prefetch(10).build());
    int first = poll(consumer).size();
    assertThat(committed("one", 0)).isZero();
    consumer.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isEqualTo(first);

    int second = poll(consumer).size();
    await().during(Duration.ofMillis(60)).until(() -> committed("one", 0) == first);
    consumer.poll(Duration.ZERO);
    await().until(() -> committed("one", 0) >= first + second);
    await()
        .until(() -> consumer.poll(Duration.ofMillis(10)).isEmpty() && committed("one", 0) == 20);
  }

  @Test
  void recordsThatALoopHasNotReachedAreReturnedAgain() {
    produce("one", 0, 0, 10);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    for (int reached = 1; reached <= 10; reached++) {
      assertThat(pollUnread(consumer).iterator().next().offset()).isEqualTo(reached - 1);
      consumer.commit(Duration.ofMinutes(3));
      assertThat(committed("one", 0)).isEqualTo(reached);
    }
  }

  @Test
  void commitInsideALoopRepeatsNothingAndASeekDropsTheRest() {
    produce("one", 0, 0, 10);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    while (seen.size() < 10) {
      for (var record : pollUnread(consumer)) {
        see(record);
        consumer.commit(Duration.ofMinutes(3));
      }
    }
    assertThat(seen).isEqualTo(numbers(0, 10));
    assertThat(consumer.poll(Duration.ZERO)).isEmpty();

    for (long offset : List.of(2L, 7L)) {
      consumer.seek(new TopicPartition("one", 0), offset);
      assertThat(pollUnread(consumer).get(0).offset()).isEqualTo(offset);
    }
  }

  private static List<ConsumerRecord<byte[], byte[]>> pollUnread(
      Consumer<byte[], byte[]> consumer) {
    return await()
        .until(() -> consumer.poll(Duration.ofMillis(100)), records -> !records.isEmpty());
  }

  @Test
  void lastPollIsRedeliveredAfterClose() {
    produce("one", 0, 0, 5);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").build());
    assertThat(poll(consumer)).isNotEmpty();
    consumer.close();
    assertThat(committed("one", 0)).isZero();
    Subscription next = client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 5);
    next.close();
  }

  @Test
  void ackRequiresManualMode() {
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    assertThatThrownBy(
            () -> consumer.ack(new ConsumerRecord<>("one", 0, 0, 0, null, null, List.of())))
        .isInstanceOf(IllegalStateException.class);
  }

  // Ack modes

  @Test
  void crashBeforeCommitRedelivers() {
    produce("one", 0, 0, 3);
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.COMMIT ? new Fault.Silence(false) : Fault.NONE);
    MillraceClient dying = other();
    dying.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 3);
    Records.crash(dying);
    cluster.script((broker, kind, request) -> Fault.NONE);

    client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 6);
    assertThat(seen.subList(3, 6)).isEqualTo(numbers(0, 3));
  }

  @Test
  void atMostOnceCommitsFirstAndNeverRedelivers() {
    produce("one", 0, 0, 3);
    CountDownLatch stuck = new CountDownLatch(1);
    MillraceClient dying = other();
    dying.subscribe(
        config("one").ackMode(AckMode.AT_MOST_ONCE).build(),
        record -> {
          assertThat(committed("one", 0)).isGreaterThan(record.offset());
          see(record);
          stuck.await();
        });
    await().until(() -> seen.size() == 1);
    Records.crash(dying);
    stuck.countDown();
    produce("one", 0, 3, 2);

    client.subscribe(config("one").ackMode(AckMode.AT_MOST_ONCE).build(), this::see);
    await().until(() -> seen.contains("v4"));
    assertThat(seen).doesNotHaveDuplicates();
  }

  @Test
  void atMostOnceCallsTheHandlerOnceEvenIfItFails() {
    produce("one", 0, 0, 3);
    Subscription consumer =
        client.subscribe(
            config("one").ackMode(AckMode.AT_MOST_ONCE).build(),
            record -> {
              see(record);
              throw new IllegalStateException("always");
            });
    await().until(() -> consumer.stats().deadLetters() == 3);
    assertThat(seen).isEqualTo(numbers(0, 3));
    assertThat(cluster.values("one.g.dlq", 0)).containsExactlyInAnyOrder("v0", "v1", "v2");
  }

  @Test
  void atMostOnceCloseDuringACommitLosesNothing() {
    produce("one", 0, 0, 20);
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.COMMIT ? new Fault.Delay(300, true) : Fault.NONE);
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("one").ackMode(AckMode.AT_MOST_ONCE).build());
    await()
        .until(
            () -> {
              consumer.poll(Duration.ZERO).forEach(this::see);
              return consumer.stats().unacknowledged() + seen.size() >= 20;
            });
    consumer.close();
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();

    client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 20);
    assertThat(seen).containsExactlyInAnyOrderElementsOf(numbers(0, 20));
  }

  @Test
  void atMostOnceCloseUndoesTheCommitOfUndeliveredRecords() throws Exception {
    produceKeyed("one", "a1", "b1", "a2", "b2", "a3", "b3");
    CompletableFuture<Subscription> first = new CompletableFuture<>();
    first.complete(
        client.subscribe(
            config("one").ackMode(AckMode.AT_MOST_ONCE).build(),
            record -> {
              see(record);
              await().until(() -> committed("one", 0) == 6);
              first.get().close();
            }));
    first.join().awaitTermination();
    assertThat(seen).containsExactly("a1");
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();

    client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 6);
    assertThat(seen).containsExactlyInAnyOrder("a1", "b1", "a2", "b2", "a3", "b3");
  }

  @Test
  void manualAcknowledgementsInAnyOrderAreCommittedWithGaps() {
    produce("one", 0, 0, 6);
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("one").ackMode(AckMode.MANUAL).build());
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    while (records.size() < 6) {
      records.addAll(poll(consumer));
    }
    assertThat(consumer.ack(records.get(4))).isTrue();
    assertThat(consumer.ack(records.get(4))).isFalse();
    assertThat(consumer.ack(records.get(0))).isTrue();
    assertThat(consumer.ack(records.get(2))).isTrue();
    consumer.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isEqualTo(1);
    assertThat(cluster.processedAbove("g", "one", 0)).containsExactly(2L, 4L);
    consumer.close(Duration.ZERO);

    Subscription next = client.subscribe(config("one").build(), this::see);
    await().until(() -> next.stats().handled() == 3);
    assertThat(seen).containsExactly("v1", "v3", "v5");
    next.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isEqualTo(6);
  }

  // Credit

  @Test
  void prefetchOneLimitsAllPartitionsTogether() {
    cluster.createTopic("twelve", 12);
    for (int p = 0; p < 12; p++) {
      produce("twelve", p, p * 100, 10);
    }
    AtomicInteger inside = new AtomicInteger();
    AtomicInteger peak = new AtomicInteger();
    Subscription consumer =
        client.subscribe(
            config("twelve").prefetch(1).workers(4).build(),
            record -> {
              peak.accumulateAndGet(inside.incrementAndGet(), Math::max);
              Thread.yield();
              inside.decrementAndGet();
              see(record);
            });
    await().until(() -> seen.size() == 120);
    assertThat(peak.get()).isEqualTo(1);
    assertThat(consumer.stats().maxUnacknowledged()).isEqualTo(1);
    assertThat(new HashSet<>(seen)).hasSize(120);
  }

  /** Empty partitions must not take the only credit from a partition with a backlog. */
  @Test
  void prefetchOneIsNotHeldByLongPollsOfEmptyPartitions() {
    cluster.holdLongPolls();
    for (int i = 0; i < 60; i++) {
      produce("t", 1, i, 1);
    }
    client.subscribe(config("t").prefetch(1).build(), this::see);
    await().until(() -> seen.size() == 60);
    assertThat(seen).isEqualTo(numbers(0, 60));
  }

  /** A long poll must not delay buffered records that have credit. */
  @Test
  void longPollDoesNotDelayTheRestOfABatch() {
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("one")
                .ackMode(AckMode.MANUAL)
                .prefetch(Prefetch.of(10).withMaxPollRecords(2))
                .build());
    await()
        .until(() -> consumer.poll(Duration.ZERO).isEmpty() && consumer.assignment().size() == 1);
    cluster.holdLongPolls();
    for (int round = 0; round < 5; round++) {
      try (Producer<byte[], byte[]> producer =
          client.producer(
              ProducerConfig.builder()
                  .linger(Duration.ofSeconds(60))
                  .batchBytes(1 << 20)
                  .build())) {
        for (int i = 0; i < 15; i++) {
          producer.send(to("one", 0, "v" + i));
        }
      }
      for (int polled = 0; polled < 15; ) {
        // Only the first records of a batch have to be fetched.
        var records = polled == 0 ? poll(consumer) : consumer.poll(Duration.ZERO);
        assertThat(records).as("records after the first %d", polled).isNotEmpty();
        records.forEach(consumer::ack);
        polled += records.size();
      }
    }
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(10);
  }

  @Test
  void partitionAtItsLimitDoesNotBlockOthers() {
    produce("t", 0, 0, 50);
    CountDownLatch first = new CountDownLatch(1);
    AtomicInteger stuck = new AtomicInteger();
    client.subscribe(
        config("t").workers(40).prefetch(32).build(),
        record -> {
          if (record.partition() == 0) {
            stuck.incrementAndGet();
            first.await();
          }
          see(record);
        });
    await().until(() -> stuck.get() >= 28); // An eighth is reserved for the other partitions.
    produce("t", 1, 100, 50);
    await().until(() -> seen.size() == 50);
    assertThat(seen).allMatch(v -> Integer.parseInt(v.substring(1)) >= 100);
    // A partition at its limit must not be fetched in a loop.
    int fetches = cluster.seen(ApiKind.FETCH).size();
    produce("t", 3, 200, 1); // It has the same leader as partition 0.
    await().until(() -> seen.size() == 51);
    assertThat(cluster.seen(ApiKind.FETCH).stream().skip(fetches))
        .flatMap(fetch -> ((FetchRequest) fetch.request()).getPartitionsList())
        .noneMatch(partition -> partition.getPartition() == 0);
    first.countDown();
    await().until(() -> seen.size() == 101);
  }

  /** Each attempt appends a new log entry, so a slow log needs growing attempt timeouts. */
  @Test
  void claimsCommitsAndReleasesOnASlowLog() {
    produce("one", 0, 0, 1);
    long neededMillis = 8_000;
    cluster.script(
        (broker, kind, request) -> {
          if (request instanceof ClaimRequest claim
              && claim.getContext().getDeadlineMillis() < neededMillis) {
            return Fault.rejectEach(ErrorCode.REQUEST_TIMEOUT);
          }
          return request instanceof CommitRequest commit
                  && commit.getContext().getDeadlineMillis() < neededMillis
              ? Fault.reject(ErrorCode.REQUEST_TIMEOUT)
              : Fault.NONE;
        });
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 1);
    assertThat(seen).containsExactly("v0");
    consumer.close();
    await().until(() -> !cluster.isHeld("g", "one", 0));
  }

  @Test
  void keepsOneCommitInFlightAndSendsTheNewestProgressNext() {
    produce("one", 0, 0, 3);
    List<ConsumerRecord<String, String>> records = new CopyOnWriteArrayList<>();
    ConsumerConfig config =
        config("one").ackMode(AckMode.MANUAL).commitInterval(Duration.ZERO).build();
    Subscription subscription =
        client.subscribe(config, Serdes.string(), Serdes.string(), records::add);
    await().until(() -> records.size() == 3);
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.COMMIT ? Fault.reject(ErrorCode.NOT_READY) : Fault.NONE);
    records.forEach(subscription::ack);
    cluster.script((broker, kind, request) -> Fault.NONE);
    subscription.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isEqualTo(3);
    assertThat(subscription.stats().commits()).isEqualTo(2);
  }

  @Test
  void partitionsShareWorkersRegardlessOfArrivalOrder() {
    produce("t", 0, 0, 20);
    Semaphore finish = new Semaphore(0);
    List<Integer> started = new CopyOnWriteArrayList<>();
    Subscription subscription =
        client.subscribe(
            config("t").workers(2).build(),
            record -> {
              started.add(record.partition());
              finish.acquire();
            });
    await().until(() -> started.size() == 2);
    produce("t", 1, 0, 5);
    await().until(() -> subscription.stats().unacknowledged() == 25);
    // Any worker that becomes free goes to the partition that has none.
    await()
        .until(
            () -> {
              finish.release();
              return started.contains(1);
            });
    assertThat(started.indexOf(1)).isLessThan(20);
  }

  @Test
  void readsTheConfigurationFromProperties() {
    Properties properties = new Properties();
    properties.putAll(
        Map.of(
            "group.id",
            "g",
            "topics",
            "a, b",
            "auto.offset.reset",
            "latest",
            "ack.mode",
            "at-most-once",
            "session.timeout.ms",
            2_000,
            "max.poll.records",
            7,
            "failure.final.action",
            "drop"));
    ConsumerConfig config = ConsumerConfig.from(properties);
    assertThat(config.topics()).containsExactly("a", "b");
    assertThat(config.start()).isEqualTo(OffsetSpec.latest());
    assertThat(config.ackMode()).isEqualTo(AckMode.AT_MOST_ONCE);
    assertThat(config.sessionTimeout()).hasSeconds(2);
    assertThat(config.prefetch().maxPollRecords()).isEqualTo(7);
    assertThat(config.failurePolicy().finalAction()).isEqualTo(FailurePolicy.Action.DROP);
    properties.put("auto.offset.reset", "none");
    assertThatThrownBy(() -> ConsumerConfig.from(properties))
        .hasMessageContaining("earliest or latest");
  }
}
