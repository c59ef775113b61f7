package io.millrace.client;

import static io.millrace.client.Records.keyed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.CircuitBreaker;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.producer.Producer;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Checks under each policy that a failing key does not block other keys. */
class ConsumerPoisonTest extends ConsumerFixture {

  /** Records of other keys; -Dmillrace.poison.records=20000 for a long run. */
  private static final int OTHERS = Integer.getInteger("millrace.poison.records", 800);

  private static final int OTHERS_PER_POISON = 50;
  private static final int WORKERS = 8;
  private static final long WORK_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  private enum Policy {
    IN_PLACE,
    DEAD_LETTER,
    CIRCUIT_BREAKER
  }

  private static FailurePolicy policy(Policy policy) {
    return switch (policy) {
      case IN_PLACE ->
          FailurePolicy.builder()
              .finalAction(Action.DROP)
              .maxAttempts(1_000_000)
              .backoff(Duration.ofMillis(1), Duration.ofMillis(5))
              .circuitBreaker(CircuitBreaker.DISABLED)
              .build();
      case DEAD_LETTER -> FailurePolicy.builder().build();
      // One failing key must not open even a sensitive breaker with unlimited retries.
      case CIRCUIT_BREAKER ->
          FailurePolicy.builder()
              .finalAction(Action.DROP)
              .maxAttempts(1_000_000)
              .backoff(Duration.ofMillis(5), Duration.ofMillis(10))
              .retryBudget(1, 1_000_000)
              .circuitBreaker(new CircuitBreaker(50, 0.5, Duration.ofHours(1), 3))
              .build();
    };
  }

  @ParameterizedTest
  @EnumSource(Policy.class)
  void otherKeysContinue(Policy policy) throws InterruptedException {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < OTHERS; i++) {
        if (i % OTHERS_PER_POISON == 0) {
          producer.send(keyed("one", "bad", "bad" + i));
        }
        producer.sendBlocking(keyed("one", "k" + i % 40, "v" + i), Duration.ofMinutes(3));
      }
    }
    int poison = (OTHERS + OTHERS_PER_POISON - 1) / OTHERS_PER_POISON;
    RuntimeException failure =
        policy == Policy.DEAD_LETTER
            ? new PermanentFailureException("poison")
            : new RetryableFailureException("poison");
    CountDownLatch others = new CountDownLatch(OTHERS);
    Subscription consumer =
        client.subscribe(
            config("one").workers(WORKERS).failurePolicy(policy(policy)).build(),
            record -> {
              if (value(record).startsWith("bad")) {
                throw failure;
              }
              LockSupport.parkNanos(WORK_NANOS);
              others.countDown();
            });
    others.await();
    // A record is acknowledged only after its handler has returned.
    await().until(() -> consumer.stats().handled() == OTHERS);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(Prefetch.DEFAULT_RECORDS);
    assertOutcome(policy, consumer, poison);
  }

  @Test
  void badRecordOfABusyKeyGivesUpEarlyButItsSuccessorDoesNot() {
    Map<String, Integer> failures = consumeTwoKeys((value, attempt) -> value.matches("a[01]"));

    assertThat(failures.get("a0")).isLessThan(16);
    assertThat(failures.get("a1")).isEqualTo(16);
    assertThat(seen).hasSize(38);
  }

  @Test
  void outageDropsNothingAlthoughOneKeyFillsThePrefetch() {
    produceKeyed("one", Collections.nCopies(10, "a").toArray(String[]::new));

    consumeTwoKeys((value, attempt) -> value.equals("a") && attempt < 16);

    assertThat(seen).hasSize(50);
  }

  /** Consumes 20 records each of keys a and b, and returns how often each value has failed. */
  private Map<String, Integer> consumeTwoKeys(BiPredicate<String, Integer> fails) {
    produceKeyed(
        "one",
        IntStream.range(0, 40)
            .mapToObj(i -> (i % 2 == 0 ? "a" : "b") + i / 2)
            .toArray(String[]::new));
    Map<String, Integer> failures = new ConcurrentHashMap<>();
    var policy = FailurePolicy.builder().backoff(Duration.ofMillis(50), Duration.ofMillis(100));
    client.subscribe(
        config("one").prefetch(4).failurePolicy(policy.build()).build(),
        record -> {
          if (fails.test(value(record), failures.getOrDefault(value(record), 0) + 1)) {
            failures.merge(value(record), 1, Integer::sum);
            throw new IllegalStateException("simulated");
          }
          see(record);
        });
    await().until(() -> seen.containsAll(List.of("a19", "b19")));
    return failures;
  }

  @Test
  void retriesOfABadRecordDoNotOpenTheBreakerOfAQuietTopic() {
    produceKeyed("one", "a", "b");
    var policy =
        FailurePolicy.builder()
            .backoff(Duration.ofMillis(1), Duration.ofMillis(5))
            .circuitBreaker(new CircuitBreaker(10, 0.8, Duration.ofMillis(1), 3));
    Subscription consumer =
        client.subscribe(
            config("one").failurePolicy(policy.build()).build(),
            record -> {
              if (value(record).equals("a")) {
                throw new IllegalStateException("simulated");
              }
            });

    await().until(() -> committed("one", 0) == 2);
    assertThat(consumer.stats().circuitOpened()).isZero();
  }

  private void assertOutcome(Policy policy, Subscription consumer, int poison) {
    switch (policy) {
      case IN_PLACE, CIRCUIT_BREAKER -> {
        // The key's first record is retried indefinitely while its later records wait.
        await().until(() -> consumer.stats().retriedInPlace() > 0);
        assertThat(consumer.stats().dropped()).isZero();
        consumer.commit(Duration.ofMinutes(3));
        assertThat(committed("one", 0)).isZero();
        assertThat(consumer.stats().unacknowledged()).isEqualTo(poison);
      }
      case DEAD_LETTER -> {
        await().until(() -> consumer.stats().deadLetters() == poison);
        await().until(() -> committed("one", 0) == OTHERS + poison);
        assertThat(consumer.stats().failed()).isEqualTo(poison);
        assertThat(cluster.values("one.g.dlq", 0)).hasSize(poison).first().isEqualTo("bad0");
      }
    }
  }
}
