package io.millrace.cluster.groups;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientDeath;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.MemberNote;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests consumer limits and positions against real brokers. */
class ConsumerBoundsIT extends ConsumerTestBase {

  /** Records after a stuck key. Use -Dmillrace.group.later=100000 for a long run. */
  private static final int LATER = Integer.getInteger("millrace.group.later", 20_000);

  private static final int LATER_PER_STUCK = LATER / 40;

  @Test
  void stuckKeyDoesNotBlockOthersAndIsTheOnlyOneRedelivered() throws Exception {
    createTopic(1);
    List<String> bad = new ArrayList<>();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < LATER; i++) {
        if (i % LATER_PER_STUCK == 0) {
          bad.add("bad" + i);
          producer.send(record("bad", "bad" + i));
        }
        producer.send(record("k" + i % 500, "v" + i));
      }
    }
    // Notes travel with the heartbeats, three per session. The instance id lets the successor
    // replace the dead member without waiting for its session to expire.
    ConsumerConfig config =
        config()
            .sessionTimeout(Duration.ofSeconds(12))
            .instanceId("a")
            .prefetch(100)
            .workers(8)
            .build();
    MillraceClient dying = newClient();
    Subscription consumer =
        dying.subscribe(
            config,
            record -> {
              if (value(record).startsWith("bad")) {
                new CountDownLatch(1).await();
              }
              see(record);
            });
    await().until(() -> consumer.stats().handled() == LATER);
    assertThat(consumer.stats().maxUnacknowledged()).isLessThanOrEqualTo(100);
    await().until(() -> !notes().isEmpty());
    MemberNote note = notes().get(0);
    assertThat(note.getKey().toStringUtf8()).isEqualTo("bad");
    assertThat(note.getOffset()).isZero();
    assertThat(note.getSinceMillis()).isPositive();
    assertThat(note.getText()).contains("handling offset 0");

    consumer.commit(Duration.ofMinutes(3));
    ClientDeath.of(dying);
    List<String> again = Collections.synchronizedList(new ArrayList<>());
    Subscription next = client.subscribe(config, record -> again.add(value(record)));
    await().until(() -> again.size() == bad.size());
    produce(LATER, 5, 5);
    await().until(() -> again.size() == bad.size() + 5);
    assertThat(again.subList(0, bad.size())).isEqualTo(bad);
    next.commit(Duration.ofMinutes(3));
  }

  private List<MemberNote> notes()
      throws InterruptedException, ExecutionException, TimeoutException {
    return ClusterOperations.of(client.admin())
        .describeGroup(group)
        .get()
        .membership()
        .getMembersList()
        .stream()
        .flatMap(member -> member.getNotesList().stream())
        .toList();
  }

  @Test
  void prefetchOneOverTwelvePartitionsNeverHasTwoOutstanding() throws Exception {
    createTopic(12);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 120; i++) {
        producer.send(record("k" + i, "v" + i).withPartition(i % 12));
      }
    }
    AtomicInteger inside = new AtomicInteger();
    AtomicInteger peak = new AtomicInteger();
    Subscription consumer =
        client.subscribe(
            config().prefetch(1).workers(4).build(),
            record -> {
              peak.accumulateAndGet(inside.incrementAndGet(), Math::max);
              Thread.yield();
              inside.decrementAndGet();
              see(record);
            });
    await().until(() -> seen.size() == 120);
    assertThat(seen).doesNotHaveDuplicates();
    assertThat(peak.get()).isEqualTo(1);
    assertThat(consumer.stats().maxUnacknowledged()).isEqualTo(1);
  }

  @Test
  void latestStartReadsAllRecordsOfTopicsCreatedUnderLoad() throws Exception {
    createTopic(3);
    produce(0, 30, 30);
    Subscription consumer =
        client.subscribe(
            ConsumerConfig.builder(group)
                .patterns(topic + "*")
                .start(OffsetSpec.latest())
                .sessionTimeout(LONG)
                .commitInterval(Duration.ofMillis(10))
                .workers(4)
                .build(),
            this::see);
    await().until(() -> consumer.assignment().size() == 3);
    List<String> sent = new ArrayList<>();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int created = 0; created < 3; created++) {
        String name = topic + "-new" + created;
        client.admin().createTopic(TopicSpec.of(name, 3, 3)).get();
        for (int i = 0; i < 90; i++) {
          // Produce before the group can claim the new topic, and to the older topics too.
          String value = "w" + created + "-" + i;
          String target = i % 2 == 0 ? name : topic;
          producer.send(
              ProducerRecord.of(target, ("k" + i).getBytes(UTF_8), value.getBytes(UTF_8)));
          sent.add(value);
        }
      }
    }
    await().until(() -> seen.size() >= sent.size());
    assertThat(seen).containsExactlyInAnyOrderElementsOf(sent);
    assertThat(consumer.assignment()).hasSize(12);
  }

  @Test
  void seeksAndStartsByTimestamp() throws Exception {
    createTopic(3);
    produce(0, 60, 60);
    long produced = System.currentTimeMillis();
    Instant between =
        Instant.ofEpochMilli(await().until(System::currentTimeMillis, now -> now > produced));
    produce(60, 40, 40);
    Subscription consumer = client.subscribe(config().build(), this::see);
    await().until(() -> seen.size() == 100);
    consumer.commit(Duration.ofMinutes(3));
    Map<?, Long> places = consumer.seek(consumer.assignment(), OffsetSpec.atTime(between));
    assertThat(places.values().stream().mapToLong(p -> p).sum()).isEqualTo(60);
    await().until(() -> seen.size() == 140);
    List<String> later = new ArrayList<>();
    for (int i = 60; i < 100; i++) {
      later.add("v" + i);
    }
    assertThat(seen.subList(100, 140)).containsExactlyInAnyOrderElementsOf(later);
    consumer.commit(Duration.ofMinutes(3));

    List<String> started = Collections.synchronizedList(new ArrayList<>());
    client.subscribe(
        ConsumerConfig.builder(group + "-later", topic).start(OffsetSpec.atTime(between)).build(),
        record -> started.add(value(record)));
    await().until(() -> started.size() == 40);
    assertThat(started).containsExactlyInAnyOrderElementsOf(later);
  }
}
