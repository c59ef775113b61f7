package io.millrace.client;

import static io.millrace.client.Records.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.CircuitBreaker;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.PausedKey;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/** Tests the failure policy with {@code Consumer.fail}. */
class ConsumerPollFailuresTest extends ConsumerFixture {

  private static final Exception DOWN = new RetryableFailureException("down");
  private static final Exception POISON = new PermanentFailureException("poison");

  private static FailurePolicy.Builder inPlace(Action last, int tries, long delayMillis) {
    return FailurePolicy.builder()
        .finalAction(last)
        .maxAttempts(tries)
        .backoff(Duration.ofMillis(delayMillis), Duration.ofMillis(delayMillis))
        .retryBudget(1, 10_000);
  }

  private Consumer<byte[], byte[]> manual(FailurePolicy policy) {
    return client.consumer(
        config("one").ackMode(AckMode.MANUAL).failurePolicy(policy).prefetch(5).build());
  }

  /** For MANUAL mode, in which a poll does not acknowledge earlier records. */
  private static List<ConsumerRecord<byte[], byte[]>> poll(
      Consumer<byte[], byte[]> consumer, int count) {
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    await()
        .until(
            () -> {
              records.addAll(consumer.poll(Duration.ofMillis(50)));
              return records.size() >= count;
            });
    assertThat(records).hasSize(count);
    return records;
  }

  private static List<String> values(List<ConsumerRecord<byte[], byte[]>> records) {
    return records.stream().map(ConsumerFixture::value).toList();
  }

  /** Skips records that are no longer current, as an application should. */
  private void handle(
      Consumer<byte[], byte[]> consumer,
      Predicate<ConsumerRecord<byte[], byte[]>> fails,
      Exception failure) {
    for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(20))) {
      if (!consumer.isCurrent(record)) {
        continue;
      }
      if (fails.test(record)) {
        assertThat(consumer.fail(record, failure)).isTrue();
        assertThat(consumer.isCurrent(record)).isFalse();
      } else {
        see(record);
      }
    }
  }

  // In place

  @Test
  void failedRecordIsRedeliveredBeforeLaterRecordsOfItsKey() {
    produceKeyed("one", "a1", "b1", "a2", "b2", "a3");
    Consumer<byte[], byte[]> consumer = manual(inPlace(Action.DEAD_LETTER, 3, 300).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 5);
    assertThat(values(first)).containsExactly("a1", "b1", "a2", "b2", "a3");
    long failedAt = System.nanoTime();
    assertThat(consumer.fail(first.get(0), DOWN)).isTrue();
    assertThat(first.stream().map(consumer::isCurrent))
        .containsExactly(false, true, false, true, false);
    assertThat(consumer.fail(first.get(0), DOWN)).isFalse();
    assertThat(consumer.ack(first.get(2))).isFalse();
    assertThat(consumer.ack(first.get(1))).isTrue();
    assertThat(consumer.ack(first.get(3))).isTrue();
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isZero();
    assertThat(cluster.processedAbove("g", "one", 0)).containsExactly(1L, 3L);

    for (String expected : List.of("a1", "a2", "a3")) {
      List<ConsumerRecord<byte[], byte[]>> again = poll(consumer, 1);
      assertThat(values(again)).containsExactly(expected);
      // The key's records are now returned one at a time.
      assertThat(consumer.poll(Duration.ZERO)).isEmpty();
      if (expected.equals("a1")) {
        long waited = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - failedAt);
        assertThat(waited).isGreaterThanOrEqualTo(240);
      }
      assertThat(consumer.stats().unacknowledged()).isEqualTo(4 - expected.charAt(1) + '0');
      assertThat(consumer.ack(again.get(0))).isTrue();
    }
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(5);
    assertThat(consumer.stats().unacknowledged()).isZero();
    assertThat(consumer.stats().failed()).isEqualTo(1);
    assertThat(consumer.stats().retriedInPlace()).isEqualTo(1);
    assertThat(consumer.stats().handled()).isEqualTo(5);

    // The key's records are batched again.
    produceKeyed("one", "a4", "a5");
    List<ConsumerRecord<byte[], byte[]>> later = poll(consumer, 2);
    assertThat(values(later)).containsExactly("a4", "a5");
    assertThat(later).allMatch(consumer::ack);
  }

  @Test
  void nextPollDoesNotAcknowledgeAFailedRecord() {
    produceKeyed("one", "a1", "b1", "a2");
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("one").failurePolicy(inPlace(Action.DEAD_LETTER, 3, 700).build()).build());
    AtomicBoolean failed = new AtomicBoolean();
    await()
        .until(
            () -> {
              handle(
                  consumer, r -> value(r).equals("a1") && failed.compareAndSet(false, true), DOWN);
              return seen.contains("b1") && failed.get();
            });
    handle(consumer, r -> false, DOWN);
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isZero();
    assertThat(cluster.processedAbove("g", "one", 0)).containsExactly(1L);
    await()
        .until(
            () -> {
              handle(consumer, r -> false, DOWN);
              return seen.size() == 3;
            });
    assertThat(seen).containsExactly("b1", "a1", "a2");
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(3);
  }

  @Test
  void recordsWaitingForARetryKeepTheirCredit() {
    List<String> sent = new ArrayList<>();
    for (char key = 'a'; key < 'a' + 20; key++) {
      sent.add(key + "1");
    }
    produceKeyed("one", sent.toArray(String[]::new));
    Consumer<byte[], byte[]> consumer = manual(inPlace(Action.DEAD_LETTER, 2, 1_500).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 5);
    assertThat(consumer.fail(first.get(0), DOWN)).isTrue();
    assertThat(consumer.fail(first.get(1), DOWN)).isTrue();
    // No credit is free: two records await a retry and three are in flight.
    assertThat(consumer.poll(Duration.ofMillis(50))).isEmpty();
    first.subList(2, 5).forEach(consumer::ack);
    assertThat(values(poll(consumer, 3))).containsExactly("f1", "g1", "h1");
    assertThat(consumer.stats().unacknowledged()).isEqualTo(5);
    List<ConsumerRecord<byte[], byte[]>> again = poll(consumer, 2);
    assertThat(values(again)).containsExactlyInAnyOrder("a1", "b1");
    again.forEach(consumer::ack);
    assertThat(values(poll(consumer, 2))).containsExactly("i1", "j1");
    assertThat(consumer.stats().maxUnacknowledged()).isEqualTo(5);
  }

  @Test
  void recordFailingAfterALaterOneIsRetriedIndependently() {
    produceKeyed("one", "a1", "a2", "a3");
    Consumer<byte[], byte[]> consumer = manual(inPlace(Action.DEAD_LETTER, 3, 50).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 3);
    assertThat(consumer.fail(first.get(1), DOWN)).isTrue();
    List<ConsumerRecord<byte[], byte[]>> second = poll(consumer, 1);
    assertThat(values(second)).containsExactly("a2");
    assertThat(consumer.fail(first.get(0), DOWN)).isTrue();
    assertThat(consumer.isCurrent(second.get(0))).isTrue();
    List<ConsumerRecord<byte[], byte[]>> third = poll(consumer, 1);
    assertThat(values(third)).containsExactly("a1");
    assertThat(consumer.ack(third.get(0))).isTrue();
    assertThat(consumer.ack(second.get(0))).isTrue();
    List<ConsumerRecord<byte[], byte[]>> fourth = poll(consumer, 1);
    assertThat(values(fourth)).containsExactly("a3");
    assertThat(consumer.ack(fourth.get(0))).isTrue();
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(3);
  }

  @Test
  void unorderedFailureRecallsNoOtherRecords() {
    produceKeyed("one", "a1", "a2");
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("one")
                .ackMode(AckMode.MANUAL)
                .ordering(Ordering.NONE)
                .failurePolicy(inPlace(Action.DEAD_LETTER, 3, 50).build())
                .build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 2);
    assertThat(consumer.fail(first.get(0), DOWN)).isTrue();
    assertThat(consumer.ack(first.get(1))).isTrue();
    assertThat(values(poll(consumer, 1))).containsExactly("a1");
  }

  // Retry topics and dead letters

  @Test
  void usesRetryTopicsThenDeadLetters() {
    produceKeyed("one", "a1", "b1");
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("one")
                .failurePolicy(
                    FailurePolicy.builder()
                        .maxAttempts(2)
                        .backoff(Duration.ofMillis(1), Duration.ofMillis(5))
                        .retryTopics(Duration.ofMillis(50), Duration.ofMillis(80))
                        .build())
                .build());
    await()
        .until(
            () -> {
              handle(consumer, r -> value(r).equals("a1"), DOWN);
              return consumer.stats().deadLetters() == 1;
            });
    assertThat(seen).containsExactly("b1");
    assertThat(consumer.stats().failed()).isEqualTo(6);
    assertThat(consumer.stats().toRetryTopics()).isEqualTo(2);
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(2);
    Reader<byte[], byte[]> reader = client.reader();
    reader.assignAll("one.g.dlq");
    FailureHeaders headers = FailureHeaders.of(Records.read(reader, 1).get(0));
    assertThat(headers.attempts()).isEqualTo(6);
    assertThat(headers.originTopic()).isEqualTo("one");
    assertThat(headers.originOffset()).isZero();
    assertThat(headers.reason()).contains("RetryableFailureException: down");
    assertThat(headers.lastFailureMillis() - headers.firstFailureMillis())
        .isGreaterThanOrEqualTo(120);
  }

  @Test
  void keyContinuesAfterADeadLetterOrDrop() {
    for (Action last : List.of(Action.DEAD_LETTER, Action.DROP)) {
      produceKeyed("one", "a1", "a2");
      Consumer<byte[], byte[]> consumer = manual(FailurePolicy.builder().finalAction(last).build());
      List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 2);
      assertThat(consumer.fail(first.get(0), POISON)).isTrue();
      List<ConsumerRecord<byte[], byte[]>> second = poll(consumer, 1);
      assertThat(values(second)).containsExactly("a2");
      assertThat(consumer.ack(second.get(0))).isTrue();
      consumer.commit(Duration.ofSeconds(2));
      assertThat(consumer.stats().deadLetters()).isEqualTo(last == Action.DEAD_LETTER ? 1 : 0);
      assertThat(consumer.stats().dropped()).isEqualTo(last == Action.DROP ? 1 : 0);
      consumer.close();
    }
    assertThat(committed("one", 0)).isEqualTo(4);
    assertThat(cluster.values("one.g.dlq", 0)).containsExactly("a1");
  }

  // Keys

  @Test
  void aPausedKeyWaitsWithoutCreditUntilItIsResumed() {
    produceKeyed("one", "a1", "b1", "a2", "b2", "b3", "a3", "b4", "b5", "b6");
    Consumer<byte[], byte[]> consumer =
        manual(FailurePolicy.builder().finalAction(Action.PAUSE_KEY).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 5);
    assertThat(consumer.fail(first.get(0), POISON)).isTrue();
    first.stream().filter(consumer::isCurrent).forEach(consumer::ack);
    // The other key can use the whole prefetch.
    List<ConsumerRecord<byte[], byte[]>> others = poll(consumer, 3);
    assertThat(values(others)).containsExactly("b4", "b5", "b6");
    others.forEach(consumer::ack);
    await()
        .until(
            () -> consumer.poll(Duration.ZERO).isEmpty() && consumer.stats().unacknowledged() == 0);
    PausedKey paused = consumer.pausedKeys().get(0);
    assertThat(paused.key()).isEqualTo(bytes("a"));
    assertThat(paused.records()).isEqualTo(3);
    assertThat(paused.offset()).isZero();
    assertThat(consumer.health()).contains("key 'a' of one is paused").contains("poison");
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isZero();

    assertThat(consumer.resumeKey("one", bytes("a"))).isTrue();
    for (String expected : List.of("a1", "a2", "a3")) {
      List<ConsumerRecord<byte[], byte[]>> again = poll(consumer, 1);
      assertThat(values(again)).containsExactly(expected);
      assertThat(consumer.ack(again.get(0))).isTrue();
    }
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(9);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(5);
  }

  @Test
  void pausesAKeyBeforeItsFirstRecord() {
    produceKeyed("one", "a1", "b1", "a2", "b2");
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").prefetch(2).build());
    consumer.pauseKey("one", bytes("a"));
    await()
        .until(
            () -> {
              handle(consumer, r -> false, DOWN);
              return seen.size() == 2;
            });
    assertThat(seen).containsExactly("b1", "b2");
    await()
        .until(
            () ->
                consumer.poll(Duration.ZERO).isEmpty()
                    && consumer.pausedKeys().get(0).records() == 2);
    assertThat(consumer.resumeKey("one", bytes("a"))).isTrue();
    await()
        .until(
            () -> {
              handle(consumer, r -> false, DOWN);
              return seen.size() == 4;
            });
    assertThat(seen).containsExactly("b1", "b2", "a1", "a2");
  }

  @Test
  void resumedKeyIsNotStarvedByNewRecords() {
    produceKeyed("one", "a1", "a2", "a3");
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").prefetch(2).build());
    consumer.pauseKey("one", bytes("a"));
    await()
        .until(
            () ->
                consumer.poll(Duration.ZERO).isEmpty()
                    && consumer.pausedKeys().get(0).records() == 3);
    String[] more = new String[102];
    Arrays.setAll(more, i -> i < 2 ? "a" + (i + 4) : "b" + i);
    produceKeyed("one", more);
    assertThat(consumer.resumeKey("one", bytes("a"))).isTrue();
    while (seen.size() < 105) {
      handle(consumer, r -> false, DOWN);
    }
    assertThat(seen.stream().filter(v -> v.startsWith("a")))
        .containsExactly("a1", "a2", "a3", "a4", "a5");
    assertThat(seen.indexOf("a5"))
        .as("the resumed key does not wait for all other records")
        .isLessThan(50);
  }

  @Test
  void quarantineDeadLettersTheKeyInOrder() {
    produceKeyed("one", "a1", "b1", "a2", "b2", "a3", "b3", "a4");
    Consumer<byte[], byte[]> consumer =
        manual(FailurePolicy.builder().finalAction(Action.QUARANTINE_KEY).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 5);
    assertThat(consumer.fail(first.get(0), POISON)).isTrue();
    first.stream().filter(consumer::isCurrent).forEach(consumer::ack);
    List<String> others = new ArrayList<>();
    await()
        .until(
            () -> {
              consumer
                  .poll(Duration.ofMillis(20))
                  .forEach(
                      record -> {
                        others.add(value(record));
                        consumer.ack(record);
                      });
              return consumer.stats().deadLetters() == 4;
            });
    assertThat(others).containsExactly("b3");
    assertThat(cluster.values("one.g.dlq", 0)).containsExactly("a1", "a2", "a3", "a4");
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(7);
  }

  // The circuit

  @Test
  void openCircuitBreakerSuspendsPollsThenAllowsTrials() {
    List<String> sent = new ArrayList<>();
    for (char key = 'a'; key < 'a' + 20; key++) {
      sent.add(key + "1");
    }
    produceKeyed("one", sent.toArray(String[]::new));
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("one")
                .failurePolicy(
                    inPlace(Action.DROP, 1_000, 1)
                        .circuitBreaker(new CircuitBreaker(10, 0.5, Duration.ofSeconds(2), 2))
                        .build())
                .build());
    AtomicBoolean down = new AtomicBoolean(true);
    await()
        .until(
            () -> {
              handle(consumer, r -> down.get(), DOWN);
              return consumer.health().contains("the circuit breaker is open");
            });
    assertThat(consumer.poll(Duration.ofMillis(50))).isEmpty();
    down.set(false);
    List<ConsumerRecord<byte[], byte[]>> trials = poll(consumer);
    assertThat(trials).hasSize(2);
    assertThat(consumer.health()).contains("the circuit breaker is open");
    trials.forEach(this::see);
    await()
        .until(
            () -> {
              handle(consumer, r -> false, DOWN);
              return seen.size() == 20;
            });
    assertThat(seen).doesNotHaveDuplicates();
    assertThat(consumer.stats().dropped()).isZero();
    assertThat(consumer.stats().circuitOpened()).isPositive();
    consumer.commit(Duration.ofSeconds(2));
    assertThat(committed("one", 0)).isEqualTo(20);
  }

  // Rebalances

  @Test
  void recordOfALostPartitionCannotFailOrBlockItsKey() {
    produceKeyed("one", "a1", "a2");
    Consumer<byte[], byte[]> consumer = manual(inPlace(Action.DEAD_LETTER, 1_000, 1).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 2);
    assertThat(consumer.fail(first.get(0), DOWN)).isTrue();
    List<ConsumerRecord<byte[], byte[]>> second = poll(consumer, 1);
    long epoch = cluster.claimEpoch("g", "one", 0);
    cluster.fence("g", "one", 0, epoch + 500);
    await()
        .until(
            () -> {
              consumer.poll(Duration.ZERO);
              return !consumer.isCurrent(second.get(0));
            });
    assertThat(consumer.fail(second.get(0), DOWN)).isFalse();
    assertThat(consumer.ack(second.get(0))).isFalse();
    await().until(() -> cluster.claimEpoch("g", "one", 0) > epoch + 500);
    List<String> again = new ArrayList<>();
    await()
        .until(
            () -> {
              consumer
                  .poll(Duration.ofMillis(20))
                  .forEach(
                      record -> {
                        again.add(value(record));
                        consumer.ack(record);
                      });
              return again.contains("a2");
            });
    assertThat(again).containsExactly("a1", "a2");
  }

  @Test
  void failureDuringReleaseLeavesTheKeyToTheNextOwner() {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 12; i++) {
        String key = String.valueOf(i / 2);
        producer.send(ProducerRecord.of("t", i / 2, bytes(key), bytes("v" + i)));
      }
    }
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("t")
                .ackMode(AckMode.MANUAL)
                .failurePolicy(inPlace(Action.DEAD_LETTER, 3, 1).build())
                .build());
    List<ConsumerRecord<byte[], byte[]>> all = poll(consumer, 12);
    Subscription next = other().subscribe(config("t").build(), this::see);
    await().until(() -> consumer.assignment().size() == 3);
    List<ConsumerRecord<byte[], byte[]>> moving =
        all.stream()
            .filter(r -> !consumer.assignment().contains(new TopicPartition("t", r.partition())))
            .sorted(Comparator.comparing(ConsumerRecord::partition))
            .toList();
    for (ConsumerRecord<byte[], byte[]> record : moving) {
      // Failing each partition's first record recalls the second.
      assertThat(consumer.fail(record, DOWN)).isEqualTo(record.offset() == 0);
    }
    assertThat(consumer.poll(Duration.ZERO)).isEmpty();
    await().until(() -> seen.size() == 6);
    assertThat(seen).containsExactlyInAnyOrderElementsOf(values(moving));
    for (int i = 0; i < 6; i += 2) {
      assertThat(seen).containsSubsequence(value(moving.get(i)), value(moving.get(i + 1)));
    }
    next.close();
  }

  @Test
  void releaseDoesNotWaitForABackoff() {
    produceKeyed("one", "a1", "a2");
    Consumer<byte[], byte[]> consumer = manual(inPlace(Action.DEAD_LETTER, 3, 60_000).build());
    List<ConsumerRecord<byte[], byte[]>> first = poll(consumer, 2);
    assertThat(consumer.fail(first.get(0), DOWN)).isTrue();
    long start = System.nanoTime();
    consumer.close();
    assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(Duration.ofSeconds(10));
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();
    Subscription next = client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 2);
    assertThat(seen).containsExactly("a1", "a2");
    next.close();
  }

  @Test
  void failIsRejectedInAtMostOnceMode() {
    produceKeyed("one", "a1");
    Consumer<byte[], byte[]> atMostOnce =
        client.consumer(config("one").ackMode(AckMode.AT_MOST_ONCE).build());
    ConsumerRecord<byte[], byte[]> record = poll(atMostOnce).get(0);
    assertThat(atMostOnce.isCurrent(record)).isTrue();
    assertThatThrownBy(() -> atMostOnce.fail(record, DOWN))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("AT_MOST_ONCE");
    atMostOnce.poll(Duration.ZERO);
    assertThat(atMostOnce.isCurrent(record)).isFalse();
    atMostOnce.close();
  }
}
