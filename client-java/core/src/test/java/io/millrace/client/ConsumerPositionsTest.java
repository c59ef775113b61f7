package io.millrace.client;

import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests start positions, seeks and data loss. */
class ConsumerPositionsTest extends ConsumerFixture {

  @Test
  void backwardSeekIsCommittedAndRedelivers() {
    produce("one", 0, 0, 10);
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 10);
    TopicPartition tp = new TopicPartition("one", 0);
    consumer.seek(tp, 4);
    consumer.seek(tp, 6);
    await().until(() -> seen.size() >= 14 && committed("one", 0) == 10);
    assertThat(seen.subList(seen.size() - 4, seen.size())).isEqualTo(numbers(6, 4));
    assertThatThrownBy(() -> consumer.seek(T0, 1)).isInstanceOf(IllegalStateException.class);
  }

  @Test
  void pausedPartitionDoesNotBlockOthers() {
    Subscription consumer = client.subscribe(config("t").build(), this::see);
    await().until(() -> consumer.assignment().size() == 6);
    consumer.pause(List.of(T0));
    produce("t", 0, 0, 5);
    produce("t", 1, 100, 5);
    await().until(() -> seen.size() == 5);
    assertThat(seen).isEqualTo(numbers(100, 5));
    assertThat(consumer.health()).contains("t-0: position 0; paused");
    await().until(() -> consumer.health().contains("5 partitions are caught up"));
    consumer.resume(List.of(T0));
    await().until(() -> seen.size() == 10);
  }

  /** Its buffered data is evicted and fetched again later. */
  @Test
  void pausedPartitionLeavesBufferSpaceForOthers() {
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofSeconds(60)).build())) {
      for (int i = 0; i < 5; i++) {
        producer.send(to("t", 0, "v" + i));
      }
    }
    Consumer<byte[], byte[]> consumer =
        client.consumer(
            config("t").prefetch(Prefetch.of(10).withBytes(1).withMaxPollRecords(1)).build());
    List<String> polled = new ArrayList<>(Records.values(poll(consumer)));
    consumer.pause(List.of(T0));
    for (int i = 0; i < 3; i++) {
      // All partitions are empty, so later fetches follow the regular rotation.
      assertThat(consumer.poll(Duration.ofMillis(100))).isEmpty();
      produce("t", 1, 100 + i, 1);
      assertThat(Records.values(poll(consumer))).containsExactly("v" + (100 + i));
    }
    consumer.resume(List.of(T0));
    while (polled.size() < 5) {
      polled.addAll(Records.values(poll(consumer)));
    }
    assertThat(polled).isEqualTo(numbers(0, 5));
  }

  @Test
  void retentionLossIsCountedAndReportedOnce() {
    produce("one", 0, 0, 10);
    cluster.deleteBelow("one", 0, 0);
    Subscription first = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 10);
    first.close();
    produce("one", 0, 10, 10);
    produce("one", 0, 20, 5);
    cluster.deleteBelow("one", 0, 20);
    List<Long> reported = Collections.synchronizedList(new ArrayList<>());
    Subscription next =
        client.subscribe(
            config("one")
                .rebalanceListener(
                    new RebalanceListener() {
                      @Override
                      public void onRecordsLost(TopicPartition partition, long records) {
                        reported.add(records);
                      }
                    })
                .build(),
            this::see);
    await().until(() -> committed("one", 0) == 25);
    await().until(() -> !reported.isEmpty()); // The listener runs on the callback thread.
    assertThat(reported).containsExactly(10L);
    assertThat(next.stats().recordsLost()).isEqualTo(10);
    assertThat(seen.subList(10, seen.size())).isEqualTo(numbers(20, 5));
  }

  @Test
  void recordsProcessedByAPreviousOwnerAreNotCountedAsLost() {
    produce("one", 0, 0, 20);
    Consumer<byte[], byte[]> first = client.consumer(config("one").ackMode(AckMode.MANUAL).build());
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    while (records.size() < 20) {
      records.addAll(poll(first));
    }
    records.subList(5, 20).forEach(first::ack);
    first.close();
    AtomicBoolean claimedOnly = new AtomicBoolean(true);
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.FETCH && claimedOnly.get()
                ? Fault.rejectEach(ErrorCode.NOT_READY)
                : Fault.NONE);
    int claims = cluster.seen(ApiKind.CLAIM).size();
    Subscription next = client.subscribe(config("one").build(), this::see);
    await().until(() -> next.assignment().size() == 1);
    cluster.deleteBelow("one", 0, 10);
    claimedOnly.set(false);
    produce("one", 0, 20, 3);
    await().until(() -> committed("one", 0) == 23);
    assertThat(seen).isEqualTo(numbers(20, 3));
    assertThat(next.stats().recordsLost()).isEqualTo(5);
    assertThat(cluster.seen(ApiKind.CLAIM)).hasSize(claims + 1);
  }

  /** Otherwise the next owner would report the same loss. */
  @Test
  void lossIsCommittedEvenWithoutLaterRecords() {
    produce("one", 0, 0, 10);
    Subscription first = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 10);
    first.close();
    produce("one", 0, 10, 10);
    cluster.deleteBelow("one", 0, 20);
    Subscription next = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 20);
    assertThat(next.stats().recordsLost()).isEqualTo(10);
    assertThat(seen).hasSize(10);
  }

  @Test
  void partitionErrorEndsAWaitingPoll() {
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("one").dataLossPolicy(DataLossPolicy.FAIL).build());
    await()
        .until(() -> consumer.poll(Duration.ZERO).isEmpty() && consumer.assignment().size() == 1);
    cluster.readableEnd("one", 0, 0);
    produce("one", 0, 0, 3);
    cluster.later(300, () -> cluster.deleteBelow("one", 0, 2));
    assertThatThrownBy(() -> consumer.poll(Duration.ofHours(1)))
        .isInstanceOf(RecordsLostException.class);
  }

  @Test
  void leaderChangesCauseNoLossOrDuplicates() {
    AtomicInteger sent = new AtomicInteger();
    Subscription consumer = client.subscribe(config("t").workers(4).build(), this::see);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int round = 0; round < 20; round++) {
        for (int p = 0; p < 6; p++) {
          producer.send(to("t", p, "v" + sent.getAndIncrement()));
        }
        producer.flush();
        cluster.moveLeader("t", round % 6, 1 + round % 3);
      }
    }
    await().until(() -> consumer.stats().handled() >= 120);
    consumer.commit(Duration.ofMinutes(3));
    assertThat(seen).doesNotHaveDuplicates();
    for (int p = 0; p < 6; p++) {
      assertThat(committed("t", p)).isEqualTo(20);
    }
  }

  @Test
  void patternsExcludeRetryAndDeadLetterTopics() {
    cluster.createTopic("orders-eu", 1);
    cluster.createTopic("orders-eu.g.dlq", 1);
    produce("orders-eu", 0, 0, 2);
    produce("orders-eu.g.dlq", 0, 100, 2);
    Subscription consumer =
        client.subscribe(
            ConsumerConfig.builder("g")
                .patterns("orders-*")
                .sessionTimeout(Duration.ofMillis(1_500))
                .commitInterval(Duration.ofMillis(10))
                .build(),
            this::see);
    await().until(() -> seen.size() == 2);
    cluster.createTopic("orders-us", 1);
    produce("orders-us", 0, 10, 2);
    await().until(() -> seen.size() == 4);
    assertThat(seen).containsExactlyInAnyOrder("v0", "v1", "v10", "v11");
    assertThat(consumer.assignment())
        .containsExactlyInAnyOrder(
            new TopicPartition("orders-eu", 0), new TopicPartition("orders-us", 0));
  }

  // By time

  /** One record a minute, the last one a minute ago. */
  private Instant produceMinutes(int count) {
    Instant first = Instant.now().truncatedTo(ChronoUnit.MILLIS).minus(count, ChronoUnit.MINUTES);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < count; i++) {
        long at = first.plus(i, ChronoUnit.MINUTES).toEpochMilli();
        producer.send(to("one", 0, "v" + i).withTimestamp(at));
        producer.flush();
      }
    }
    return first;
  }

  @Test
  void seeksToATimestampEarliestAndLatest() {
    TopicPartition one = new TopicPartition("one", 0);
    Instant first = produceMinutes(10);
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 10);

    Instant fourth = first.plus(4, ChronoUnit.MINUTES);
    assertThat(consumer.seek(List.of(one), OffsetSpec.atTime(fourth))).isEqualTo(Map.of(one, 4L));
    await().until(() -> seen.size() == 16 && committed("one", 0) == 10);
    assertThat(seen.subList(10, 16)).isEqualTo(numbers(4, 6));

    // A time between records selects the later one. A time after the last selects the end.
    Instant between = first.plus(8, ChronoUnit.MINUTES).minusMillis(1);
    assertThat(consumer.seek(consumer.assignment(), OffsetSpec.atTime(between)))
        .isEqualTo(Map.of(one, 8L));
    await().until(() -> seen.size() == 18 && committed("one", 0) == 10);
    assertThat(consumer.seek(List.of(one), OffsetSpec.atTime(Instant.now())))
        .isEqualTo(Map.of(one, 10L));
    assertThat(consumer.seek(List.of(one), OffsetSpec.earliest())).isEqualTo(Map.of(one, 0L));
    await().until(() -> seen.size() == 28 && committed("one", 0) == 10);
    assertThat(seen.subList(18, 28)).isEqualTo(numbers(0, 10));
  }

  @Test
  void seekToLatestSkipsExistingRecords() {
    TopicPartition one = new TopicPartition("one", 0);
    produce("one", 0, 0, 10);
    Consumer<byte[], byte[]> consumer = client.consumer(config("one").prefetch(2).build());
    assertThat(poll(consumer)).isNotEmpty();
    assertThat(consumer.seek(List.of(one), OffsetSpec.latest())).isEqualTo(Map.of(one, 10L));
    consumer.commit(Duration.ofMinutes(3));
    assertThat(committed("one", 0)).isEqualTo(10);
    produce("one", 0, 10, 1);
    List<ConsumerRecord<byte[], byte[]>> next = poll(consumer);
    assertThat(Records.values(next)).containsExactly("v10");
    assertThat(consumer.stats().unacknowledged()).isEqualTo(1);
  }

  @Test
  void seeksAllPartitionsOrNone() {
    TopicPartition one = new TopicPartition("one", 0);
    produce("one", 0, 0, 10);
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 10);
    assertThatThrownBy(() -> consumer.seek(List.of(one, T0), OffsetSpec.earliest()))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("t-0 is not assigned");
    assertThat(consumer.seek(List.of(), OffsetSpec.earliest())).isEmpty();
    produce("one", 0, 10, 1);
    await().until(() -> committed("one", 0) == 11);
    assertThat(seen).isEqualTo(numbers(0, 11));
  }

  @Test
  void startTimestampAppliesOnlyWithoutCommittedOffsets() {
    Instant first = produceMinutes(10);
    ConsumerConfig config =
        config("one").start(OffsetSpec.atTime(first.plus(6, ChronoUnit.MINUTES))).build();
    Subscription consumer = client.subscribe(config, this::see);
    await().until(() -> committed("one", 0) == 10);
    assertThat(seen).isEqualTo(numbers(6, 4));
    consumer.close();

    produce("one", 0, 10, 1);
    Subscription next =
        client.subscribe(config("one").start(OffsetSpec.atTime(first)).build(), this::see);
    await().until(() -> committed("one", 0) == 11);
    assertThat(seen).isEqualTo(numbers(6, 5));
    next.close();
  }

  @Test
  void startLookupIsRetriedAndDoesNotDelayClose() {
    Instant first = produceMinutes(4);
    ConsumerConfig config =
        config("one").start(OffsetSpec.atTime(first.plus(2, ChronoUnit.MINUTES))).build();
    cluster.moveLeader("one", 0, 0);
    Subscription gone = client.subscribe(config, this::see);
    await().until(() -> gone.health().contains("one-0: claiming"));
    gone.close(Duration.ofHours(1));

    Subscription consumer = other().subscribe(config, this::see);
    await().until(() -> consumer.health().contains("one-0: claiming"));
    cluster.moveLeader("one", 0, 2);
    await().until(() -> committed("one", 0) == 4);
    assertThat(seen).isEqualTo(numbers(2, 2));
  }

  // New partitions

  @Test
  void latestStartReadsAllRecordsOfPartitionsAddedUnderLoad() {
    produce("t", 0, 0, 5);
    Subscription consumer =
        client.subscribe(config("t").start(OffsetSpec.latest()).workers(4).build(), this::see);
    await().until(() -> consumer.assignment().size() == 6);
    List<String> sent = new ArrayList<>();
    for (int round = 0; round < 5; round++) {
      int partitions = 6 + 2 * round;
      cluster.addPartitions("t", 2);
      // Before the group has seen them.
      try (MillraceClient sender = newClient();
          Producer<byte[], byte[]> producer = sender.producer()) {
        for (int p = 0; p < partitions + 2; p++) {
          String value = "w" + round + "-" + p;
          sent.add(value);
          producer.send(to("t", p, value));
        }
      }
    }
    await().until(() -> seen.size() >= sent.size());
    assertThat(seen).containsExactlyInAnyOrderElementsOf(sent);
    await().until(() -> consumer.assignment().size() == 16);
  }

  @Test
  void newPartitionStartsAtTheBeginningAfterARejectedClaim() {
    Subscription consumer =
        client.subscribe(config("one").start(OffsetSpec.latest()).build(), this::see);
    await().until(() -> consumer.assignment().size() == 1);
    AtomicBoolean rejected = new AtomicBoolean();
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.CLAIM && rejected.compareAndSet(false, true)
                ? Fault.rejectEach(ErrorCode.REJECTED)
                : Fault.NONE);
    cluster.addPartitions("one", 1);
    try (MillraceClient sender = newClient();
        Producer<byte[], byte[]> producer = sender.producer()) {
      for (int i = 0; i < 3; i++) {
        producer.send(to("one", 1, "v" + i));
      }
    }
    await().until(() -> seen.size() == 3);
    assertThat(rejected).isTrue();
    assertThat(seen).isEqualTo(numbers(0, 3));
  }
}
