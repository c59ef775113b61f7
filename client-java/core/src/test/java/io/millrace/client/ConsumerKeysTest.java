package io.millrace.client;

import static io.millrace.client.Records.keyed;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.producer.Producer;
import io.millrace.protocol.topic.ProcessedRanges;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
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
                throw new IllegalStateException("down");
              }
              see(record);
            });
    await().until(() -> consumer.stats().handled() == 2_000);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(100);
    consumer.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isZero();
    Records.crash(first);

    List<String> again = Collections.synchronizedList(new ArrayList<>());
    client.subscribe(config, record -> again.add(value(record)));
    await().until(() -> again.size() == 2);
    assertThat(again).containsExactly("bad-0", "bad-1");
    await().until(() -> committed("one", 0) == 2_002);
  }

  /**
   * Reaches the limit again and again, which races the pause of the fetches with their resumption.
   */
  @Test
  void gapLimitStopsThePartitionUntilRecordsFinish() {
    int count = ProcessedRanges.MAX_STORED + 30_000;
    produce("one", 0, 0, count);
    CountDownLatch unblock = new CountDownLatch(1);
    Subscription consumer =
        client.subscribe(config("one").prefetch(count).build(), record -> unblock.await());
    await().until(() -> consumer.health().contains("commit gaps"));
    unblock.countDown();
    await().until(() -> committed("one", 0) == count);
    assertThat(consumer.stats().maxUnacknowledged()).isEqualTo(ProcessedRanges.MAX_STORED);
  }

  @Test
  void nextOwnerRepeatsNothingThatFinishedWhileAKeyWaited() {
    produceKeyed(
        "one",
        IntStream.range(0, 7_000)
            .mapToObj(i -> "ab".charAt(i % 2) + "" + i)
            .toArray(String[]::new));
    var config = config("one").commitInterval(Duration.ofMinutes(1)).build();
    Subscription first =
        client.subscribe(
            config,
            record -> {
              if (record.offset() == 0) {
                throw new PostponedException("not yet");
              }
              see(record);
            });
    await().until(() -> first.stats().handled() == 3_500);
    first.commit(Duration.ofMinutes(3));
    assertThat(cluster.processedAbove("g", "one", 0).size()).isEqualTo(3_500);
    cluster.dropRanges("g", "one", 0);
    first.close();

    client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 7_000);
    assertThat(seen.size()).isEqualTo(7_000);
  }
}
