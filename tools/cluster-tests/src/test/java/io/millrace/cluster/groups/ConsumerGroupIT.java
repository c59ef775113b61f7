package io.millrace.cluster.groups;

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
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests consumer groups against real brokers. */
class ConsumerGroupIT extends ConsumerTestBase {

  /** Records that a partition was assigned (+), released (-) or lost (!). */
  private static final class Assignments implements RebalanceListener {
    final List<String> events = new CopyOnWriteArrayList<>();

    @Override
    public void onAssigned(TopicPartition partition, long offset) {
      events.add("+" + partition);
    }

    @Override
    public void onReleased(TopicPartition partition) {
      events.add("-" + partition);
    }

    @Override
    public void onLost(TopicPartition partition) {
      events.add("!" + partition);
    }
  }

  // Membership

  @Test
  @Tag("faults")
  void handlerSlowerThanTheSessionTimeoutCausesNoRebalance() throws Exception {
    createTopic(2);
    produce(0, 4, 4);
    Duration session = Duration.ofSeconds(8);
    Assignments assignments = new Assignments();
    ConsumerConfig config =
        config().sessionTimeout(session).workers(4).rebalanceListener(assignments).build();
    Subscription consumer =
        client.subscribe(
            config,
            record -> {
              Thread.sleep(session.toMillis() * 3 / 2);
              see(record);
            });
    await().until(() -> seen.size() == 4);
    assertThat(seen).containsExactlyInAnyOrder("v0", "v1", "v2", "v3");
    assertThat(assignments.events)
        .containsExactlyInAnyOrder("+" + topic + "-0", "+" + topic + "-1");
    consumer.commit(Duration.ofMinutes(3));
  }

  @Test
  @Tag("faults")
  void partitionsOfAKilledMemberMoveWithoutPausingOthers() throws Exception {
    createTopic(6);
    Assignments assignments = new Assignments();
    Subscription survivor =
        client.subscribe(config().workers(4).rebalanceListener(assignments).build(), this::see);
    MillraceClient dying = newClient();
    Subscription second =
        dying.subscribe(config().sessionTimeout(SHORT_SESSION).workers(4).build(), this::see);
    AtomicBoolean stop = new AtomicBoolean();
    Thread load = new Thread(() -> load(stop));
    load.start();
    try {
      await().until(() -> seen.size() > 500 && second.assignment().size() == 3);
      Set<TopicPartition> kept = await().until(survivor::assignment, own -> own.size() == 3);
      int before = assignments.events.size();
      ClientDeath.of(dying);
      await().until(() -> survivor.assignment().size() == 6);
      // A rebalance that stops all members would have released these and assigned them again.
      assertThat(assignments.events.stream().skip(before))
          .noneMatch(event -> kept.stream().anyMatch(own -> event.endsWith(own.toString())));
    } finally {
      stop.set(true);
      load.join();
    }
    long end =
        client.admin().listOffsets(partitions(6), OffsetSpec.latest()).get().values().stream()
            .mapToLong(o -> o.offset())
            .sum();
    await().until(() -> new HashSet<>(seen).size() == end);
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

  /** With this session, a member that waited for its next heartbeat would wait 20 minutes. */
  @Test
  void newGroupStartsWithoutWaitingForAHeartbeat() throws Exception {
    createTopic(3);
    produce(0, 1, 1);
    client.subscribe(config().sessionTimeout(Duration.ofHours(1)).build(), this::see);
    await().until(() -> seen.size() == 1);
  }

  // Ack modes

  @Test
  void crashBeforeCommitRedelivers() throws Exception {
    createTopic(1);
    produce(0, 3, 3);
    MillraceClient dying = newClient();
    CountDownLatch handled = new CountDownLatch(3);
    dying.subscribe(
        config().instanceId("a").commitInterval(Duration.ofSeconds(60)).build(),
        record -> {
          see(record);
          handled.countDown();
        });
    handled.await();
    ClientDeath.of(dying);
    // The instance id lets it replace the dead member without waiting for its session to expire.
    client.subscribe(config().instanceId("a").build(), this::see);
    await().until(() -> seen.size() == 6);
    assertThat(seen.subList(3, 6)).containsExactlyInAnyOrder("v0", "v1", "v2");
  }

  @Test
  void atMostOnceNeverRedelivers() throws Exception {
    createTopic(1);
    produce(0, 5, 5);
    MillraceClient dying = newClient();
    CountDownLatch dead = new CountDownLatch(1);
    dying.subscribe(
        config().sessionTimeout(SHORT_SESSION).ackMode(AckMode.AT_MOST_ONCE).build(),
        record -> {
          see(record);
          dead.await();
        });
    await().until(() -> seen.size() == 1);
    ClientDeath.of(dying);
    produce(5, 5, 5);
    client.subscribe(config().ackMode(AckMode.AT_MOST_ONCE).build(), this::see);
    await().until(() -> seen.containsAll(List.of("v5", "v6", "v7", "v8", "v9")));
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
                throw new IllegalStateException("poison");
              }
              see(record);
            });
    await().until(() -> seen.size() == 299);
    await().until(() -> consumer.stats().deadLetters() == 1);
    assertThat(seen).doesNotHaveDuplicates();
    List<ConsumerRecord<byte[], byte[]>> dead =
        readAll(ConsumerConfig.deadLetterTopic(topic, group));
    assertThat(dead).hasSize(1);
    FailureHeaders headers = FailureHeaders.of(dead.get(0));
    assertThat(value(dead.get(0))).isEqualTo("v7");
    assertThat(headers.attempts()).isEqualTo(2);
    assertThat(headers.originTopic()).isEqualTo(topic);
    consumer.commit(Duration.ofMinutes(3));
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
        await().until(() -> seen.size() > before + 200);
        cluster.kill(id);
        int after = seen.size();
        await().until(() -> seen.size() > after + 400);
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
    await().until(() -> seen.size() >= end);
    consumer.commit(Duration.ofMinutes(3));
    assertThat(new HashSet<>(seen)).hasSize((int) end);
    assertThat(seen).hasSize((int) end);
    assertThat(consumer.stats().staleResults()).isZero();
  }
}
