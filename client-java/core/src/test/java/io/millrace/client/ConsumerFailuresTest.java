package io.millrace.client;

import static io.millrace.client.Records.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.protocol.frame.ApiKind;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests the failure policy with a handler. */
class ConsumerFailuresTest extends ConsumerFixture {

  @Test
  void retriesInPlaceThenDeadLetters() {
    produceKeyed("one", "a1", "b1");
    AtomicInteger calls = new AtomicInteger();
    Subscription consumer =
        client.subscribe(
            config("one")
                .failurePolicy(
                    FailurePolicy.builder()
                        .maxAttempts(2)
                        .backoff(Duration.ofMillis(1), Duration.ofMillis(5))
                        .build())
                .build(),
            record -> {
              if (value(record).equals("a1")) {
                calls.incrementAndGet();
                throw new IllegalStateException("down");
              }
              see(record);
            });
    await().until(() -> consumer.stats().deadLetters() == 1);
    assertThat(calls.get()).isEqualTo(2);
    assertThat(seen).containsExactly("b1");
    await().until(() -> committed("one", 0) == 2);

    Reader<byte[], byte[]> reader = client.reader();
    reader.assignAll("one.g.dlq");
    ConsumerRecord<byte[], byte[]> dead = Records.read(reader, 1).get(0);
    FailureHeaders headers = FailureHeaders.of(dead);
    assertThat(dead.key()).isEqualTo(bytes("a"));
    assertThat(value(dead)).isEqualTo("a1");
    assertThat(headers.originTopic()).isEqualTo("one");
    assertThat(headers.originPartition()).isZero();
    assertThat(headers.originOffset()).isZero();
    assertThat(headers.attempts()).isEqualTo(2);
    assertThat(headers.kind()).isEqualTo(FailureKind.UNKNOWN);
    assertThat(headers.reason()).contains("IllegalStateException: down");
    assertThat(headers.stack()).contains("ConsumerFailuresTest");
    assertThat(headers.firstFailureMillis()).isBetween(1L, headers.lastFailureMillis());
  }

  @Test
  void deadLetterTopicHasOnePartitionUnlessItExists() {
    cluster.createTopic("t.old.dlq", 6);
    produce("t", 4, 0, 1);
    for (String group : List.of("new", "old")) {
      Subscription subscription =
          client.subscribe(
              ConsumerConfig.builder(group, "t").build(),
              record -> {
                throw new PermanentFailureException("bad");
              });
      await().until(() -> subscription.stats().deadLetters() == 1);
    }
    assertThat(client.admin().describeTopic("t.new.dlq").join().partitions()).hasSize(1);
  }

  @Test
  void maxPollIntervalIsTheHandlerTimeoutAndARebalanceWaitsForIt() {
    var properties = new Properties();
    properties.putAll(Map.of("group.id", "g", "topics", "t", "max.poll.interval.ms", "300000"));
    ConsumerConfig config = ConsumerConfig.from(properties);

    assertThat(config.handlerTimeout()).hasMinutes(5);
    assertThat(config.releaseTimeout()).hasMinutes(5);
  }

  @Test
  void commitsOnlyAfterTheDeadLetterIsAcknowledged() {
    produceKeyed("one", "a1");
    AtomicBoolean down = new AtomicBoolean(true);
    Subscription consumer =
        client.subscribe(
            config("one").failurePolicy(FailurePolicy.builder().build()).build(),
            record -> {
              cluster.script(
                  (broker, kind, request) ->
                      kind == ApiKind.PRODUCE && down.get()
                          ? Fault.reject(ErrorCode.SERVER_ERROR)
                          : Fault.NONE);
              throw new io.millrace.client.errors.PermanentFailureException("poison");
            });
    await().until(() -> consumer.health().contains("cannot be copied to one.g.dlq"));
    assertThat(committed("one", 0)).isZero();
    down.set(false);
    await().until(() -> committed("one", 0) == 1);
    assertThat(cluster.values("one.g.dlq", 0)).contains("a1");
  }

  @Test
  void startsNothingWhileWaitingDeadLettersTakeAQuarterOfThePrefetchBytes() {
    produce("one", 0, 0, 500);
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.PRODUCE ? Fault.reject(ErrorCode.SERVER_ERROR) : Fault.NONE);
    Subscription consumer =
        client.subscribe(
            config("one").prefetch(Prefetch.of(1_000).withBytes(100_000)).build(),
            record -> {
              throw new io.millrace.client.errors.PermanentFailureException("poison");
            });

    await().until(() -> consumer.health().contains("cannot be copied"));
    assertThat(consumer.stats().failed()).isLessThan(25);
    cluster.script((broker, kind, request) -> Fault.NONE);
    await().until(() -> committed("one", 0) == 500);
  }

  @Test
  void closedConsumerStopsRetryingAndIsGarbageCollected() {
    produceKeyed("one", "a1");
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.PRODUCE ? Fault.rejectEach(ErrorCode.NOT_READY) : Fault.NONE);
    WeakReference<?> closed = closedWithACopyInFlight();
    await()
        .until(
            () -> {
              System.gc();
              return closed.get() == null;
            });
  }

  /** Returns the listener, which is reachable from every part of the consumer. */
  private WeakReference<?> closedWithACopyInFlight() {
    RebalanceListener listener = new RebalanceListener() {};
    Subscription consumer =
        client.subscribe(
            config("one")
                .ackMode(AckMode.AT_MOST_ONCE)
                .rebalanceListener(listener)
                .handlerTimeout(Duration.ofHours(1))
                .build(),
            record -> {
              throw new IllegalStateException("always");
            });
    await().until(() -> consumer.stats().failed() == 1);
    consumer.close(Duration.ZERO);
    await().until(() -> consumer.stats().dropped() == 1);
    return new WeakReference<>(listener);
  }

  @Test
  void skipsRecordsRedrivenForAnotherGroup() {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (String group : List.of("g", "other")) {
        var header = new Header(FailureHeaders.REDRIVE_GROUP, bytes(group));
        producer.send(Records.keyed("one", "a", group).withHeaders(List.of(header)));
      }
    }
    client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 2);
    assertThat(seen).containsExactly("g");
  }

  @Test
  void failureDuringReleaseIsRetriedByTheNextOwner() throws Exception {
    produceKeyed("one", "a1", "a2");
    CountDownLatch inHandler = new CountDownLatch(1);
    CountDownLatch goOn = new CountDownLatch(1);
    Subscription consumer =
        client.subscribe(
            config("one")
                .failurePolicy(
                    FailurePolicy.builder()
                        .backoff(Duration.ofHours(1), Duration.ofHours(1))
                        .build())
                .build(),
            record -> {
              inHandler.countDown();
              goOn.await();
              throw new IllegalStateException("down");
            });
    inHandler.await();
    Thread closing = new Thread(() -> consumer.close(Duration.ofHours(1)));
    closing.start();
    await().until(() -> consumer.health().contains("releasing"));
    goOn.countDown();
    closing.join();
    assertThat(cluster.isHeld("g", "one", 0)).isFalse();
    client.subscribe(config("one").build(), this::see);
    await().until(() -> seen.size() == 2);
    assertThat(seen).containsExactly("a1", "a2");
  }

  @Test
  void undeserializableRecordIsDeadLetteredUnchanged() {
    record Order(String goods, int count) {}
    byte[] garbage = {1, 2, (byte) 0xff};
    try (Producer<byte[], byte[]> producer = client.producer()) {
      producer.send(ProducerRecord.of("one", bytes("a"), garbage));
      producer.send(
          ProducerRecord.of(
              "one",
              Serdes.string().serialize("b"),
              JsonSerde.of(Order.class).serialize(new Order("bread", 3))));
    }
    List<Order> orders = Collections.synchronizedList(new ArrayList<>());
    Subscription consumer =
        client.subscribe(
            config("one").build(),
            Serdes.string(),
            JsonSerde.of(Order.class),
            record -> orders.add(record.value()));
    await().until(() -> consumer.stats().deadLetters() == 1 && orders.size() == 1);
    assertThat(orders).containsExactly(new Order("bread", 3));
    assertThat(cluster.records("one.g.dlq", 0).get(0).value()).isEqualTo(garbage);
    assertThat(consumer.stats().failed()).isEqualTo(1);
  }

  @Test
  void stopLeavesTheRecordAndItsKeyToTheNextOwner() {
    produceKeyed("one", "a1", "a2");
    var poison = new PermanentFailureException("poison");
    FailurePolicy stop = FailurePolicy.builder().finalAction(FailurePolicy.Action.STOP).build();
    Subscription subscription =
        client.subscribe(
            config("one").failurePolicy(stop).workers(2).build(),
            record -> {
              see(record);
              throw poison;
            });
    assertThatThrownBy(subscription::awaitTermination)
        .hasMessageContaining("offset 0 of one-0")
        .hasRootCause(poison);
    assertThat(subscription.problem().orElseThrow()).contains("offset 0 of one-0");
    client.subscribe(config("one").build(), this::see);
    await().until(() -> committed("one", 0) == 2);
    assertThat(seen).containsExactly("a1", "a1", "a2");
  }

  @Test
  void stopMakesPollThrowForAnUndeserializableRecord() {
    produceKeyed("one", "a1");
    FailurePolicy stop = FailurePolicy.builder().finalAction(FailurePolicy.Action.STOP).build();
    var consumer =
        client.consumer(
            config("one").failurePolicy(stop).build(),
            Serdes.string(),
            JsonSerde.of(Integer.class));
    assertThatThrownBy(() -> consumer.poll(Duration.ofHours(1)))
        .hasMessageContaining("offset 0 of one-0");
    assertThat(committed("one", 0)).isZero();
  }
}
