package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientDeath;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests consumer groups against real brokers. */
class ConsumerGroupIT extends ConsumerGroupFixture {

  // Membership

  @Test
  @Tag("faults")
  void handlerSlowerThanTheSessionTimeoutCausesNoRebalance() throws Exception {
    createTopic(2);
    produce(0, 4, 4);
    List<String> assignments = Collections.synchronizedList(new ArrayList<>());
    ConsumerConfig config =
        config()
            .workers(4)
            .rebalanceListener(
                new io.millrace.client.consumer.RebalanceListener() {
                  @Override
                  public void onAssigned(TopicPartition partition, long offset) {
                    assignments.add("+" + partition);
                  }

                  @Override
                  public void onReleased(TopicPartition partition) {
                    assignments.add("-" + partition);
                  }

                  @Override
                  public void onLost(TopicPartition partition) {
                    assignments.add("!" + partition);
                  }
                })
            .build();
    Subscription consumer =
        client.subscribe(
            config,
            record -> {
              LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(3 * SESSION_MILLIS));
              see(record);
            });
    await().atMost(LONG).until(() -> seen.size() == 4);
    assertThat(seen).containsExactlyInAnyOrder("v0", "v1", "v2", "v3");
    assertThat(assignments).containsExactlyInAnyOrder("+" + topic + "-0", "+" + topic + "-1");
    consumer.commit(Duration.ofSeconds(5));
  }

  @Test
  @Tag("faults")
  void partitionsOfAKilledMemberMoveWithoutPausingOthers() throws Exception {
    createTopic(6);
    Map<Integer, Long> last = new ConcurrentHashMap<>();
    Map<Integer, Long> longest = new ConcurrentHashMap<>();
    Set<Integer> stays = ConcurrentHashMap.newKeySet();
    Subscription survivor =
        client.subscribe(
            config().workers(4).build(),
            record -> {
              see(record);
              long now = System.nanoTime();
              Long before = last.put(record.partition(), now);
              if (before != null && stays.contains(record.partition())) {
                longest.merge(record.partition(), now - before, Math::max);
              }
            });
    MillraceClient dying = newClient();
    Subscription second = dying.subscribe(config().workers(4).build(), this::see);
    await()
        .atMost(LONG)
        .until(() -> survivor.assignment().size() == 3 && second.assignment().size() == 3);
    AtomicBoolean stop = new AtomicBoolean();
    Thread load = new Thread(() -> load(stop));
    load.start();
    try {
      Set<TopicPartition> kept = survivor.assignment();
      await().atMost(LONG).until(() -> seen.size() > 500);
      kept.forEach(tp -> stays.add(tp.partition()));
      long killed = System.nanoTime();
      ClientDeath.of(dying);
      await().atMost(LONG).until(() -> survivor.assignment().size() == 6);
      long moved = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - killed);
      long gap = TimeUnit.NANOSECONDS.toMillis(Collections.max(longest.values()));
      System.out.println("partitions moved after " + moved + " ms; longest gap " + gap + " ms");
      assertThat(moved).isLessThan(SESSION_MILLIS + 1_000);
      assertThat(gap).isLessThan(1_000);
      assertThat(survivor.assignment()).containsAll(kept);
    } finally {
      stop.set(true);
      load.join();
    }
    long end =
        client.admin().listOffsets(partitions(6), OffsetSpec.latest()).get().values().stream()
            .mapToLong(o -> o.offset())
            .sum();
    await().atMost(LONG).until(() -> new HashSet<>(seen).size() == end);
  }

  private void load(AtomicBoolean stop) {
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofMillis(1)).build())) {
      for (int i = 0; !stop.get(); i++) {
        producer.send(record("k" + i % 97, "v" + i).withPartition(i % 6));
        LockSupport.parkNanos(2_000_000);
      }
    }
  }

  @Test
  void newGroupReceivesItsFirstRecordQuickly() throws Exception {
    createTopic(3);
    produce(0, 1, 1);
    // Warm up the brokers and the JVM with another group.
    Subscription warm =
        client.subscribe(ConsumerConfig.builder(group + "-warm", topic).build(), this::see);
    await().atMost(LONG).until(() -> seen.size() == 1);
    List<Long> millis = new ArrayList<>();
    for (int i = 0; i < 5; i++) {
      CountDownLatch first = new CountDownLatch(1);
      long start = System.nanoTime();
      Subscription consumer =
          client.subscribe(
              ConsumerConfig.builder(group + "-" + i, topic).build(), r -> first.countDown());
      assertThat(first.await(20, TimeUnit.SECONDS)).isTrue();
      millis.add(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start));
      consumer.close();
    }
    System.out.println("first record of a new group after " + millis + " ms");
    assertThat(Collections.min(millis)).isLessThan(500);
    warm.close();
  }

  // Ack modes

  @Test
  void crashBeforeCommitRedelivers() throws Exception {
    createTopic(1);
    produce(0, 3, 3);
    MillraceClient dying = newClient();
    CountDownLatch handled = new CountDownLatch(3);
    dying.subscribe(
        config().commitInterval(Duration.ofSeconds(60)).build(),
        record -> {
          see(record);
          handled.countDown();
        });
    assertThat(handled.await(20, TimeUnit.SECONDS)).isTrue();
    ClientDeath.of(dying);
    client.subscribe(config().build(), this::see);
    await().atMost(LONG).until(() -> seen.size() == 6);
    assertThat(seen.subList(3, 6)).containsExactlyInAnyOrder("v0", "v1", "v2");
  }

  @Test
  void atMostOnceNeverRedelivers() throws Exception {
    createTopic(1);
    produce(0, 5, 5);
    MillraceClient dying = newClient();
    CountDownLatch dead = new CountDownLatch(1);
    dying.subscribe(
        config().ackMode(AckMode.AT_MOST_ONCE).build(),
        record -> {
          see(record);
          dead.await();
        });
    await().atMost(LONG).until(() -> seen.size() == 1);
    ClientDeath.of(dying);
    produce(5, 5, 5);
    client.subscribe(config().ackMode(AckMode.AT_MOST_ONCE).build(), this::see);
    await().atMost(LONG).until(() -> seen.containsAll(List.of("v5", "v6", "v7", "v8", "v9")));
    assertThat(seen).doesNotHaveDuplicates();
    dead.countDown();
  }

  // Failures

  @Test
  void poisonRecordIsDeadLetteredWhileOthersContinue() throws Exception {
    createTopic(3);
    produce(0, 300, 100);
    Subscription consumer =
        client.subscribe(
            config()
                .workers(4)
                .failurePolicy(
                    FailurePolicy.builder()
                        .maxAttempts(2)
                        .backoff(Duration.ofMillis(5), Duration.ofMillis(10))
                        .build())
                .build(),
            record -> {
              if (value(record).equals("v7")) {
                throw new RetryableFailureException("poison");
              }
              see(record);
            });
    await().atMost(LONG).until(() -> seen.size() == 299);
    await().atMost(LONG).until(() -> consumer.stats().deadLetters() == 1);
    assertThat(seen).doesNotHaveDuplicates();
    List<ConsumerRecord<byte[], byte[]>> dead =
        readAll(ConsumerConfig.deadLetterTopic(topic, group));
    assertThat(dead).hasSize(1);
    FailureHeaders headers = FailureHeaders.of(dead.get(0));
    assertThat(value(dead.get(0))).isEqualTo("v7");
    assertThat(headers.attempts()).isEqualTo(2);
    assertThat(headers.originTopic()).isEqualTo(topic);
    consumer.commit(Duration.ofSeconds(5));
  }

  // Brokers

  @Test
  @Tag("faults")
  void brokerRestartsCauseNoLossOrDuplicates() throws Exception {
    createTopic(6);
    Subscription consumer = client.subscribe(config().workers(4).build(), this::see);
    AtomicBoolean stop = new AtomicBoolean();
    Thread load = new Thread(() -> load(stop));
    load.start();
    try {
      for (int id : cluster.ids()) {
        int before = seen.size();
        await().atMost(LONG).until(() -> seen.size() > before + 200);
        cluster.kill(id);
        int after = seen.size();
        await().atMost(LONG).until(() -> seen.size() > after + 400);
        cluster.start(id);
      }
    } finally {
      stop.set(true);
      load.join();
    }
    long end =
        client.admin().listOffsets(partitions(6), OffsetSpec.latest()).get().values().stream()
            .mapToLong(o -> o.offset())
            .sum();
    await().atMost(LONG).until(() -> seen.size() >= end);
    consumer.commit(Duration.ofSeconds(10));
    assertThat(new HashSet<>(seen)).hasSize((int) end);
    assertThat(seen).hasSize((int) end);
    assertThat(consumer.stats().staleResults()).isZero();
  }
}
