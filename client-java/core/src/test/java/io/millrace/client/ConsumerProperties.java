package io.millrace.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.internal.util.ManualClock;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.BeforeContainer;

/**
 * Checks completeness, key order and the prefetch limit under random batch sizes, worker counts,
 * failures, leader changes and member crashes.
 */
class ConsumerProperties {

  private static final int PARTITIONS = 3;
  private static final int KEYS = 9;
  private static final AtomicInteger TOPICS = new AtomicInteger();

  private static FakeCluster cluster;

  @BeforeContainer
  static void start() {
    cluster = new FakeCluster(3);
  }

  @AfterContainer
  static void stop() {
    cluster.close();
  }

  @Property(tries = 18, shrinking = ShrinkingMode.OFF)
  void handlesEveryRecordInKeyOrderWithinTheCredit(
      @ForAll long seed,
      @ForAll @IntRange(min = 1, max = 12) int prefetch,
      @ForAll @IntRange(min = 1, max = 6) int workers,
      @ForAll @IntRange(min = 0, max = 2) int deaths) {
    Random random = new Random(seed);
    String topic = "t" + TOPICS.incrementAndGet();
    cluster.createTopic(topic, PARTITIONS);
    MillraceClient sender = newClient();
    Map<Integer, Integer> sent = produce(sender, topic, random);
    int records = sum(sent);
    Map<String, List<Integer>> handled = new ConcurrentHashMap<>();
    ConsumerConfig config =
        ConsumerConfig.builder("g", topic)
            .workers(workers)
            .prefetch(prefetch)
            .sessionTimeout(Duration.ofMillis(500))
            .commitInterval(Duration.ofMillis(3))
            .failurePolicy(
                FailurePolicy.builder()
                    .finalAction(FailurePolicy.Action.DROP)
                    .maxAttempts(1_000)
                    .backoff(Duration.ZERO, Duration.ofMillis(2))
                    .build())
            .build();
    for (int life = 0; life <= deaths; life++) {
      boolean last = life == deaths;
      MillraceClient client = newClient();
      Subscription consumer = client.subscribe(config, record -> handle(record, handled));
      if (last) {
        await().pollInterval(Duration.ofMillis(5)).until(() -> committed(topic) == records);
      } else {
        int until = random.nextInt(records);
        await().until(() -> handled.values().stream().mapToInt(List::size).sum() >= until);
        cluster.moveLeader(topic, random.nextInt(PARTITIONS), 1 + random.nextInt(3));
        Records.crash(client);
        new ManualClock(cluster, sender).advance(config.sessionTimeout());
      }
      assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(prefetch);
      assertThat(consumer.stats().dropped()).isZero();
      client.close(Duration.ZERO);
    }
    sender.close(Duration.ZERO);
    check(handled, records);
  }

  /** The same for a polling application that acknowledges records at random. */
  @Property(tries = 8, shrinking = ShrinkingMode.OFF)
  void pollPreservesKeyOrderAcrossCrashes(
      @ForAll long seed,
      @ForAll @IntRange(min = 1, max = 12) int prefetch,
      @ForAll boolean manual,
      @ForAll @IntRange(min = 0, max = 2) int deaths) {
    Random random = new Random(seed);
    String topic = "t" + TOPICS.incrementAndGet();
    cluster.createTopic(topic, PARTITIONS);
    MillraceClient sender = newClient();
    int records = sum(produce(sender, topic, random));
    Map<String, List<Integer>> handled = new ConcurrentHashMap<>();
    ConsumerConfig config =
        ConsumerConfig.builder("g", topic)
            .ackMode(manual ? AckMode.MANUAL : AckMode.AT_LEAST_ONCE)
            .prefetch(prefetch)
            .sessionTimeout(Duration.ofMillis(500))
            .commitInterval(Duration.ofMillis(3))
            .build();
    for (int life = 0; life <= deaths; life++) {
      boolean last = life == deaths;
      int until = random.nextInt(records);
      MillraceClient client = newClient();
      Consumer<byte[], byte[]> consumer = client.consumer(config);
      List<ConsumerRecord<byte[], byte[]>> out = new ArrayList<>();
      await()
          .pollInterval(Duration.ofMillis(1))
          .until(
              () -> {
                for (int i = 0; i < 10; i++) {
                  pollOnce(consumer, manual, out, handled, random);
                }
                return last
                    ? committed(topic) == records
                    : handled.values().stream().mapToInt(List::size).sum() >= until;
              });
      if (!last) {
        cluster.moveLeader(topic, random.nextInt(PARTITIONS), 1 + random.nextInt(3));
        Records.crash(client);
        new ManualClock(cluster, sender).advance(config.sessionTimeout());
      }
      assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(prefetch);
      assertThat(consumer.stats().dropped()).isZero();
      client.close(Duration.ZERO);
    }
    sender.close(Duration.ZERO);
    check(handled, records);
  }

  /** In MANUAL mode, some records stay in flight until a later poll. */
  private static void pollOnce(
      Consumer<byte[], byte[]> consumer,
      boolean manual,
      List<ConsumerRecord<byte[], byte[]>> out,
      Map<String, List<Integer>> handled,
      Random random) {
    out.addAll(consumer.poll(Duration.ofMillis(5)));
    List<ConsumerRecord<byte[], byte[]>> stay = new ArrayList<>();
    Set<String> waiting = new HashSet<>();
    for (ConsumerRecord<byte[], byte[]> record : out) {
      String key = new String(record.key(), UTF_8);
      boolean later = manual && (waiting.contains(key) || random.nextInt(4) == 0);
      if (later) {
        // To preserve order, also defer the key's later records.
        waiting.add(key);
        stay.add(record);
      } else {
        handled
            .computeIfAbsent(key, k -> new ArrayList<>())
            .add(Integer.parseInt(new String(record.value(), UTF_8)));
        if (manual) {
          consumer.ack(record); // False if the session has timed out.
        }
      }
    }
    out.clear();
    out.addAll(stay);
  }

  private static MillraceClient newClient() {
    return MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  /** Returns the number of records for each key. */
  private static Map<Integer, Integer> produce(MillraceClient client, String topic, Random random) {
    Map<Integer, Integer> next = new HashMap<>();
    try (Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder().linger(Duration.ofSeconds(60)).batchBytes(1 << 20).build())) {
      for (int batch = 0; batch < 8; batch++) {
        int size = 1 + random.nextInt(30);
        for (int i = 0; i < size; i++) {
          int key = random.nextInt(KEYS);
          int number = next.merge(key, 1, Integer::sum);
          producer.send(
              Records.keyed(topic, "k" + key, Integer.toString(number))
                  .withPartition(key % PARTITIONS));
        }
        producer.flush();
      }
    }
    return next;
  }

  private static int sum(Map<Integer, Integer> counts) {
    return counts.values().stream().mapToInt(count -> count).sum();
  }

  private static void handle(
      ConsumerRecord<byte[], byte[]> record, Map<String, List<Integer>> handled) {
    ThreadLocalRandom chance = ThreadLocalRandom.current();
    if (chance.nextInt(4) == 0) {
      LockSupport.parkNanos(chance.nextInt(300_000));
    }
    if (chance.nextInt(20) == 0) {
      throw new IllegalStateException("random failure");
    }
    List<Integer> numbers =
        handled.computeIfAbsent(new String(record.key(), UTF_8), k -> new ArrayList<>());
    synchronized (numbers) {
      numbers.add(Integer.parseInt(new String(record.value(), UTF_8)));
    }
  }

  private static long committed(String topic) {
    long sum = 0;
    for (int p = 0; p < PARTITIONS; p++) {
      sum += Math.max(0, cluster.committed("g", topic, p));
    }
    return sum;
  }

  /** A sequence may rewind only after a crash, and must then continue without a gap. */
  private static void check(Map<String, List<Integer>> handled, int records) {
    int highestSum = 0;
    for (List<Integer> numbers : handled.values()) {
      int highest = 0;
      for (int number : numbers) {
        assertThat(number).isLessThanOrEqualTo(highest + 1);
        highest = Math.max(highest, number);
      }
      highestSum += highest;
    }
    assertThat(highestSum).isEqualTo(records);
  }
}
