package io.millrace.client;

import static io.millrace.client.Records.keyed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks under each policy that a failing key does not block other keys. */
class ConsumerPoisonTest extends ConsumerFixture {

  /** Records of other keys; -Dmillrace.poison.records=20000 for a long run. */
  private static final int OTHERS = Integer.getInteger("millrace.poison.records", 800);

  private static final int OTHERS_PER_POISON = 50;
  private static final int WORKERS = 8;
  private static final long WORK_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  private enum Policy {
    IN_PLACE,
    DEAD_LETTER
  }

  private static FailurePolicy policy(Policy policy) {
    return switch (policy) {
      case IN_PLACE ->
          FailurePolicy.builder()
              .finalAction(Action.DROP)
              .maxAttempts(1_000_000)
              .backoff(Duration.ofMillis(1), Duration.ofMillis(5))
              .build();
      case DEAD_LETTER -> FailurePolicy.builder().build();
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
        producer.send(keyed("one", "k" + i % 40, "v" + i));
      }
    }
    int poison = (OTHERS + OTHERS_PER_POISON - 1) / OTHERS_PER_POISON;
    RuntimeException failure =
        policy == Policy.DEAD_LETTER
            ? new PermanentFailureException("poison")
            : new IllegalStateException("poison");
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

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void recordsBehindARetryCountOnlyAgainstTheByteLimit(boolean polls) {
    produceKeyed(
        "one",
        IntStream.range(0, 6_000)
            .mapToObj(i -> "ab".charAt(i % 2) + "" + i)
            .toArray(String[]::new));
    var down = new AtomicBoolean(true);
    Serde<String> serde =
        Serdes.of(
            Records::bytes,
            bytes -> {
              if (bytes[0] == 'a' && down.get()) {
                throw new IOException("down");
              }
              return Serdes.string().deserialize(bytes);
            });
    // The bytes fit about 2,000 records, which is above the credit.
    var config =
        config("one")
            .prefetch(Prefetch.of(100).withBytes(512 << 10))
            .failurePolicy(policy(Policy.IN_PLACE))
            .build();
    var consumer = polls ? client.consumer(config, Serdes.bytes(), serde) : null;
    GroupMember member =
        polls
            ? consumer
            : client.subscribe(config, Serdes.bytes(), serde, record -> seen.add(record.value()));
    Runnable poll =
        () -> {
          if (polls) {
            consumer.poll(Duration.ofMillis(20)).forEach(record -> seen.add(record.value()));
          }
        };

    await()
        .until(
            () -> {
              poll.run();
              return seen.size() > 1_900;
            });
    assertThat(member.health()).contains("wait for or behind a retry", "IOException: down");
    assertThat(member.stats().unacknowledged()).isLessThan(2_200);

    down.set(false);
    await()
        .until(
            () -> {
              poll.run();
              return committed("one", 0) == 6_000;
            });
    assertThat(seen)
        .hasSize(6_000)
        .filteredOn(value -> value.startsWith("a"))
        .map(value -> Integer.valueOf(value.substring(1)))
        .isSorted();
    assertThat(member.stats().unacknowledged()).isZero();
  }

  @Test
  void outageDropsNothingAlthoughOneKeyFillsThePrefetch() {
    produceKeyed("one", Collections.nCopies(10, "a").toArray(String[]::new));

    consumeTwoKeys((value, attempt) -> value.equals("a") && attempt < 16);

    assertThat(seen).hasSize(50);
  }

  /** Consumes 20 records each of keys a and b. */
  private void consumeTwoKeys(BiPredicate<String, Integer> fails) {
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
  }

  private void assertOutcome(Policy policy, Subscription consumer, int poison) {
    switch (policy) {
      case IN_PLACE -> {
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
