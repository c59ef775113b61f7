package io.millrace.client;

import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Compression;
import io.millrace.protocol.frame.ApiKind;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Credit is shared fairly, used fully and never exceeded. */
class ConsumerCreditTest extends ConsumerFixture {

  private void produceBatches(String topic, int partition, int from, int count, int perBatch) {
    try (Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder().linger(Duration.ofSeconds(60)).batchBytes(1 << 20).build())) {
      for (int i = from; i < from + count; i++) {
        producer.send(to(topic, partition, "v" + i));
        if ((i - from + 1) % perBatch == 0) {
          producer.flush();
        }
      }
    }
  }

  /** Returns a handler that proceeds only when this many records are being handled at once. */
  private RecordHandler<byte[], byte[]> together(int records) {
    CyclicBarrier all = new CyclicBarrier(records);
    return record -> {
      all.await();

      see(record);
    };
  }

  private void produceOneBatch(int partition, int from, int count) {
    produceBatches("t", partition, from, count, count);
  }

  @Test
  void largeRecordsAreLimitedByTheirSize() {
    try (var producer =
        client.producer(ProducerConfig.builder().compression(Compression.GZIP).build())) {
      for (int i = 0; i < 100; i++) {
        producer.send(ProducerRecord.of("one", new byte[200_000])).join();
      }
    }
    var config = config("one").prefetch(Prefetch.of(1_000).withBytes(2_000_000)).build();
    Subscription subscription = client.subscribe(config, record -> {});

    await().until(() -> committed("one", 0) == 100);
    assertThat(subscription.stats().maxUnacknowledged()).isLessThanOrEqualTo(10);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void applicationMayCollectMoreThanTheByteLimitBeforeItAcknowledges(boolean polls) {
    try (var producer = client.producer()) {
      for (int i = 0; i < 30; i++) {
        producer.send(ProducerRecord.of("one", new byte[20_000])).join();
      }
    }
    var config =
        config("one").ackMode(AckMode.MANUAL).prefetch(Prefetch.of(100).withBytes(200_000)).build();
    List<ConsumerRecord<byte[], byte[]>> collected = new CopyOnWriteArrayList<>();
    var consumer = polls ? client.consumer(config) : null;
    GroupMember member = polls ? consumer : client.subscribe(config, collected::add);

    await()
        .until(
            () -> {
              if (polls) {
                collected.addAll(consumer.poll(Duration.ofMillis(20)));
              }
              return collected.size() == 30;
            });
    collected.forEach(member::ack);
    await().until(() -> committed("one", 0) == 30);
  }

  @Test
  void pollWakesUpWhenAPausedPartitionMustGiveUpItsDecodedBatch() {
    var gzip =
        ProducerConfig.builder().compression(Compression.GZIP).linger(Duration.ofSeconds(60));
    try (var producer = client.producer(gzip.batchBytes(1 << 20).build())) {
      for (int i = 0; i < 200; i++) {
        producer.send(to("t", i % 2, "x".repeat(1_000)));
      }
    }
    var consumer = client.consumer(config("t").prefetch(Prefetch.of(8).withBytes(50_000)).build());
    var first = poll(consumer);
    assertThat(first).allMatch(record -> record.partition() == first.get(0).partition());
    consumer.pause(List.of(first.get(0).topicPartition()));

    assertThat(consumer.poll(Duration.ofDays(1)))
        .isNotEmpty()
        .allMatch(record -> record.partition() != first.get(0).partition());
  }

  @Test
  void stuckPartitionDoesNotStarveLaterRecordsOfAnother() {
    CountDownLatch stuck = new CountDownLatch(1);
    produceBatches("t", 0, 0, 5_000, 500);
    Subscription consumer =
        client.subscribe(
            config("t").workers(2).ordering(Ordering.PARTITION).build(),
            record -> {
              if (record.partition() == 0) {
                stuck.await();
              }
              see(record);
            });
    await().until(() -> consumer.stats().maxUnacknowledged() >= 875);
    produceBatches("t", 1, 5_000, 2_000, 500);
    await().until(() -> seen.size() == 2_000);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(1_000);
    stuck.countDown();
  }

  /** The test acknowledges one record at a time, so only the fetcher decides which comes next. */
  @ParameterizedTest
  @ValueSource(ints = {1, 4, 12, 100})
  void backloggedPartitionsShareCreditEqually(int prefetch) {
    cluster.createTopic("twelve", 12);
    for (int p = 0; p < 12; p++) {
      produceBatches("twelve", p, 0, 1_000, 1_000);
    }
    var consumer =
        client.consumer(
            config("twelve")
                .ackMode(AckMode.MANUAL)
                .ordering(Ordering.NONE)
                .prefetch(prefetch)
                .build());
    await().until(() -> consumer.health().split("records buffered", -1).length == 13);

    Deque<ConsumerRecord<byte[], byte[]>> delivered = new ArrayDeque<>();
    int[] counts = new int[12];
    for (int i = 0; i < 600; i++) {
      delivered.addAll(consumer.poll(Duration.ZERO));
      assertThat(delivered).hasSize(prefetch);
      counts[delivered.getFirst().partition()]++;
      consumer.ack(delivered.removeFirst());
    }
    assertThat(Arrays.stream(counts)).allSatisfy(count -> assertThat(count).isBetween(25, 75));
  }

  /**
   * Two partitions with buffered records end up on one broker while six handlers hang. A limit
   * below eight has no reserve, so the first partition takes all of it.
   */
  @Test
  void bufferedRecordsProgressWithOneFreeCredit() {
    CountDownLatch hung = new CountDownLatch(1);
    Semaphore others = new Semaphore(0);
    AtomicInteger inside = new AtomicInteger();
    produceOneBatch(0, 0, 100);
    Subscription consumer =
        client.subscribe(
            config("t").prefetch(7).workers(7).build(),
            record -> {
              inside.incrementAndGet();
              if (record.partition() == 0 && record.offset() < 6) {
                hung.await();
              } else if (!value(record).equals("v100")) {
                others.acquire();
              }
              inside.decrementAndGet();
              see(record);
            });
    await().until(() -> inside.get() == 7);
    produceOneBatch(1, 100, 9);
    await()
        .until(
            () -> {
              boolean all = inside.get() == 7;
              if (all && !seen.contains("v100")) {
                others.release();
              }
              return all && seen.contains("v100");
            });
    cluster.moveLeader("t", 1, cluster.leader("t", 0));
    // The producer discovers the new leader and updates the shared metadata.
    produceOneBatch(1, 109, 1);

    int fetches = cluster.seen(ApiKind.FETCH).size();
    others.release(110);
    await().until(() -> seen.size() == 110 - 6);
    assertThat(cluster.seen(ApiKind.FETCH).size() - fetches).isLessThan(500);
    assertThat(consumer.stats().maxUnacknowledged()).isEqualTo(7);
    hung.countDown();
    await().until(() -> seen.size() == 110);
    assertThat(seen).containsExactlyInAnyOrderElementsOf(numbers(0, 110));
  }

  /** A consumer that waited for a long poll after every ten records would stall 100 times. */
  @Test
  void partitionAtItsLimitResumesWhenCreditIsReleased() {
    cluster.holdLongPolls();
    produceBatches("one", 0, 0, 1_000, 5);
    Subscription consumer =
        client.subscribe(config("one").prefetch(10).workers(10).build(), together(10));
    await().until(() -> seen.size() == 1_000);
    assertThat(seen).containsExactlyInAnyOrderElementsOf(numbers(0, 1_000));
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(10);
  }

  /** A long poll for the broker's idle partitions is in flight. */
  @Test
  void busyPartitionsDoNotWaitForIdleOnes() {
    cluster.createTopic("twelve", 12);
    cluster.holdLongPolls();
    produceBatches("twelve", 0, 0, 600, 5);
    produceBatches("twelve", 3, 600, 600, 5);
    client.subscribe(config("twelve").prefetch(24).workers(20).build(), together(20));
    await().until(() -> seen.size() == 1_200);
    assertThat(seen).containsExactlyInAnyOrderElementsOf(numbers(0, 1_200));
  }
}
