package io.millrace.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import java.time.Duration;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/**
 * An opt-in benchmark of key-ordered throughput with 10,000 keys, 64 workers and 5 ms per record.
 * It compares the result with the theoretical maximum and with threads that only sleep.
 *
 * <p>Run it with -Dmillrace.rate.seconds=20. Runs of 10 seconds or more must reach 90% of the
 * maximum. -Dmillrace.rate.prefetch overrides the prefetch of 1,000.
 */
@EnabledIfSystemProperty(named = "millrace.rate.seconds", matches = "\\d+")
@Timeout(600)
class KeyOrderedRateIT extends ConsumerGroupFixture {

  private static final int SECONDS = Integer.getInteger("millrace.rate.seconds", 1);
  private static final int PREFETCH = Integer.getInteger("millrace.rate.prefetch", 1_000);
  private static final int MEASUREMENT_SECONDS = 10;
  private static final int KEYS = 10_000;
  private static final int WORKERS = 64;
  private static final long WORK_NANOS = TimeUnit.MILLISECONDS.toNanos(5);
  private static final double MAX_PER_SECOND =
      WORKERS * (double) TimeUnit.SECONDS.toNanos(1) / WORK_NANOS;

  /** Excludes the warm-up and the tail, when workers run out of records. */
  private static final int MARGIN = Math.max(PREFETCH, (int) (MAX_PER_SECOND / 2));

  private static final int MEASURED = (int) (SECONDS * MAX_PER_SECOND);

  private final Map<String, Integer> last = new ConcurrentHashMap<>();
  private final AtomicBoolean outOfOrder = new AtomicBoolean();
  private final AtomicInteger handled = new AtomicInteger();
  private final AtomicLong firstNanos = new AtomicLong();
  private final AtomicLong lastNanos = new AtomicLong();

  @Test
  void keyOrderedThroughputApproachesTheWorkerLimit() throws Exception {
    createTopic(12);
    int records = MEASURED + 2 * MARGIN;
    Random random = new Random(1);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < records; i++) {
        producer.sendBlocking(
            record("key-" + random.nextInt(KEYS), "v" + i), Duration.ofSeconds(30));
      }
    }
    double bare = bare();
    Subscription consumer =
        client.subscribe(
            ConsumerConfig.builder(group, topic).workers(WORKERS).prefetch(PREFETCH).build(),
            this::handle);
    await().atMost(Duration.ofSeconds(60 + 10L * SECONDS)).until(() -> handled.get() == records);
    double rate = MEASURED * 1e9 / (lastNanos.get() - firstNanos.get());
    ConsumerStats stats = consumer.stats();
    System.out.printf(
        "key-ordered: %.0f records/s with prefetch %d; %.3f of the theoretical maximum of"
            + " %.0f, %.3f of %d threads that only wait (%.0f/s); max unacknowledged %d, %d"
            + " commits%n",
        rate,
        PREFETCH,
        rate / MAX_PER_SECOND,
        MAX_PER_SECOND,
        rate / bare,
        WORKERS,
        bare,
        stats.maxUnacknowledged(),
        stats.commits());
    assertThat(outOfOrder).isFalse();
    assertThat(stats.maxUnacknowledged()).isLessThanOrEqualTo(PREFETCH);
    if (SECONDS >= MEASUREMENT_SECONDS) {
      assertThat(rate / MAX_PER_SECOND).isGreaterThanOrEqualTo(0.9);
    } else {
      assertThat(rate / bare).isGreaterThan(0.3);
    }
  }

  private void handle(ConsumerRecord<byte[], byte[]> record) {
    String key = new String(record.key(), UTF_8);
    int number = Integer.parseInt(new String(record.value(), UTF_8).substring(1));
    Integer before = last.put(key, number);
    if (before != null && before > number) {
      outOfOrder.set(true);
    }
    work();
    int count = handled.incrementAndGet();
    if (count == MARGIN) {
      firstNanos.set(System.nanoTime());
    } else if (count == MARGIN + MEASURED) {
      lastNanos.set(System.nanoTime());
    }
  }

  /** Waits for the full duration despite spurious wakeups. */
  private static void work() {
    long end = System.nanoTime() + WORK_NANOS;
    for (long left = WORK_NANOS; left > 0; left = end - System.nanoTime()) {
      LockSupport.parkNanos(left);
    }
  }

  /** Returns the rate per second of plain threads that do the same work. */
  private static double bare() throws InterruptedException {
    int rounds = Math.max(100, MEASURED / WORKERS);
    CountDownLatch ready = new CountDownLatch(WORKERS);
    CountDownLatch go = new CountDownLatch(1);
    ExecutorService threads = Executors.newFixedThreadPool(WORKERS);
    for (int i = 0; i < WORKERS; i++) {
      threads.execute(
          () -> {
            ready.countDown();
            try {
              go.await();
            } catch (InterruptedException e) {
              Thread.currentThread().interrupt();
            }
            for (int round = 0; round < rounds; round++) {
              work();
            }
          });
    }
    ready.await();
    long start = System.nanoTime();
    go.countDown();
    threads.shutdown();
    assertThat(threads.awaitTermination(10L * SECONDS + 60, TimeUnit.SECONDS)).isTrue();
    return (double) rounds * WORKERS * 1e9 / (System.nanoTime() - start);
  }
}
