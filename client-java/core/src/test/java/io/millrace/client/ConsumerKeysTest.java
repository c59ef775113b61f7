package io.millrace.client;

import static io.millrace.client.Records.keyed;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.producer.Producer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests key ordering. */
class ConsumerKeysTest extends ConsumerFixture {

  @Test
  void manyWorkersKeepTheOrderOfEveryKey() {
    List<String> sent = new ArrayList<>();
    for (int i = 0; i < 400; i++) {
      sent.add((char) ('a' + i % 20) + "-" + i);
    }
    produceKeyed("one", sent.toArray(String[]::new));
    Map<String, AtomicInteger> inside = new ConcurrentHashMap<>();
    AtomicBoolean twoAtOnce = new AtomicBoolean();
    CountDownLatch nineAtOnce = new CountDownLatch(9);
    client.subscribe(
        config("one").workers(16).build(),
        record -> {
          String key = new String(record.key(), UTF_8);
          AtomicInteger here = inside.computeIfAbsent(key, k -> new AtomicInteger());
          if (here.incrementAndGet() > 1) {
            twoAtOnce.set(true);
          }
          nineAtOnce.countDown();
          nineAtOnce.await();
          java.util.concurrent.locks.LockSupport.parkNanos(500_000);
          see(record);
          here.decrementAndGet();
        });
    await().until(() -> seen.size() == 400);
    assertThat(twoAtOnce).isFalse();
    for (char key = 'a'; key < 'a' + 20; key++) {
      String prefix = key + "-";
      assertThat(seen.stream().filter(v -> v.startsWith(prefix)).toList())
          .isEqualTo(sent.stream().filter(v -> v.startsWith(prefix)).toList());
    }
  }

  @Test
  void failingKeyDoesNotBlockOthersAndIsTheOnlyOneRedelivered() {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      producer.send(keyed("one", "bad", "bad-0"));
      for (int i = 0; i < 2_000; i++) {
        producer.send(keyed("one", "k" + i % 50, "k" + i));
        if (i == 700) {
          producer.send(keyed("one", "bad", "bad-1"));
        }
      }
    }
    ConsumerConfig config =
        config("one")
            .prefetch(100)
            .workers(8)
            .failurePolicy(
                FailurePolicy.builder().backoff(Duration.ofHours(1), Duration.ofHours(1)).build())
            .build();
    MillraceClient first = other();
    Subscription consumer =
        first.subscribe(
            config,
            record -> {
              if (value(record).startsWith("bad")) {
                throw new RetryableFailureException("down");
              }
              see(record);
            });
    await().until(() -> consumer.stats().handled() == 2_000);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(100);
    consumer.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isZero();
    first.abandon();

    List<String> again = Collections.synchronizedList(new ArrayList<>());
    client.subscribe(config, record -> again.add(value(record)));
    await().until(() -> again.size() == 2);
    assertThat(again).containsExactly("bad-0", "bad-1");
    await().until(() -> committed("one", 0) == 2_002);
  }

  @Test
  void gapLimitStopsThePartitionUntilTheKeyContinues() {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 1_200; i++) {
        producer.send(keyed("one", "bad", "bad-" + i));
        producer.send(keyed("one", "k", "k-" + i));
      }
    }
    CountDownLatch unblock = new CountDownLatch(1);
    Subscription consumer =
        client.subscribe(
            config("one").prefetch(5_000).workers(2).build(),
            record -> {
              if (record.offset() == 0) {
                unblock.await();
              }
              see(record);
            });
    await().until(() -> consumer.health().contains("commit gaps"));
    consumer.commit(Duration.ofMinutes(3));
    assertThat(seen.size()).isLessThan(2_400);
    unblock.countDown();
    await().until(() -> seen.size() == 2_400);
    await().until(() -> committed("one", 0) == 2_400);
  }

  /** Guards against a race between pausing and resuming a partition's fetches. */
  @Test
  void repeatedlyReachingTheGapLimitNeverStalls() {
    produce("one", 0, 0, 30_000);
    AtomicInteger handled = new AtomicInteger();
    Subscription consumer =
        client.subscribe(
            config("one").prefetch(5_000).workers(8).build(), record -> handled.incrementAndGet());
    await().until(() -> handled.get() == 30_000);
    await().until(() -> committed("one", 0) == 30_000);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(1_000);
  }
}
