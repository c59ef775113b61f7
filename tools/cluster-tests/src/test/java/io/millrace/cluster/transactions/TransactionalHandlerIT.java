package io.millrace.cluster.transactions;

import static io.millrace.client.serialization.Serdes.string;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.producer.HandlerTransaction;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.TransactionalHandler;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A handler whose sends and acks commit together, on three brokers. */
class TransactionalHandlerIT {

  private static final Duration HOUR = Duration.ofHours(1);

  private static ClusterFixture cluster;

  /** The input topic and the group of a test. */
  private final String name = "t" + UUID.randomUUID();

  private final String output = name + "-out";
  private MillraceClient client;

  @BeforeAll
  static void startCluster() throws IOException {
    cluster = ClusterFixture.builder().brokers(3).start();
  }

  @AfterAll
  static void stopCluster() throws IOException {
    cluster.close();
  }

  @BeforeEach
  void connect() {
    client = cluster.connect();
    createTopic(name, 2);
    createTopic(output, 1);
  }

  @AfterEach
  void disconnect() {
    client.close(Duration.ZERO);
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  private void createTopic(String topic, int partitions) {
    client.admin().createTopic(TopicSpec.of(topic, partitions, 3)).join();
  }

  /** Writes records whose key is their first letter. */
  private void produce(List<String> values) {
    try (var producer = client.producer(string(), string())) {
      values.forEach(value -> producer.send(ProducerRecord.of(name, value.substring(0, 1), value)));
    }
  }

  private static List<String> numbered(int count) {
    return IntStream.range(0, count).mapToObj(i -> "abcdefg".charAt(i % 7) + "" + i).toList();
  }

  private ConsumerConfig.Builder config() {
    var twice = FailurePolicy.builder().maxAttempts(2).build();
    return ConsumerConfig.builder(name, name).failurePolicy(twice).releaseTimeout(HOUR);
  }

  private Subscription subscribe(
      ConsumerConfig.Builder config, TransactionalHandler<String, String, String, String> handler) {
    return client.subscribeTransactional(
        config.build(), string(), string(), string(), string(), handler);
  }

  private void copy(ConsumerRecord<String, String> record, HandlerTransaction<String, String> tx) {
    tx.send(ProducerRecord.of(output, record.key(), record.value()));
  }

  private List<ConsumerRecord<String, String>> read(String topic) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    try (var reader = client.reader(string(), string())) {
      reader.assignAll(topic);
      for (var end : reader.endOffsets().entrySet()) {
        while (reader.position(end.getKey()) < end.getValue()) {
          records.addAll(reader.poll(Duration.ofMillis(100)));
        }
      }
    }
    return records;
  }

  private List<String> values(String topic) {
    return read(topic).stream().map(ConsumerRecord::value).toList();
  }

  /** Waits for the output, and checks that it is exactly these values, with each key in order. */
  private void assertOutput(List<String> expected) {
    List<String> actual = await().until(() -> values(output), all -> all.size() >= expected.size());
    assertThat(byKey(actual)).isEqualTo(byKey(expected));
  }

  private static List<String> byKey(List<String> values) {
    return values.stream().sorted((a, b) -> a.charAt(0) - b.charAt(0)).toList();
  }

  @Test
  void failedCallSendsNothingAndOthersRunOnlyOnce() {
    produce(List.of("a1", "a-bad", "b-flaky", "a2", "b1"));
    var calls = new AtomicInteger();

    var member =
        subscribe(
            config(),
            (record, tx) -> {
              calls.incrementAndGet();
              copy(record, tx);
              if (record.value().endsWith("bad")
                  || (record.value().endsWith("flaky") && record.attempt() == 1)) {
                throw new IllegalStateException("after the send");
              }
            });

    assertOutput(List.of("a1", "a2", "b-flaky", "b1"));
    await().until(() -> member.stats().handled() == 4);
    assertThat(values(ConsumerConfig.deadLetterTopic(name, name))).containsExactly("a-bad");
    assertThat(calls).hasValue(7);
  }

  @Test
  void membersThatComeAndGoCopyEachRecordOnce() {
    List<String> values = numbered(20_000);
    produce(values);
    var calls = new AtomicInteger();
    TransactionalHandler<String, String, String, String> handler =
        (record, tx) -> {
          calls.incrementAndGet();
          copy(record, tx);
        };

    for (int round = 0; round < 6; round++) {
      int before = calls.get();
      var member = subscribe(config().workers(4).prefetch(300), handler);
      await().pollInterval(Duration.ofMillis(1)).until(() -> calls.get() > before);
      member.close(round % 2 == 0 ? Duration.ZERO : HOUR);
    }
    subscribe(config(), handler);
    subscribe(config(), handler);

    assertOutput(values);
  }

  @Test
  void closeCommitsWhatTheHandlerHasFinished() throws Exception {
    produce(List.of("a1"));
    var called = new CountDownLatch(1);
    var member =
        subscribe(
            config(),
            (record, tx) -> {
              copy(record, tx);
              called.countDown();
            });
    called.await();

    member.close(HOUR);

    assertThat(member.stats().handled()).isEqualTo(1);
    assertOutput(List.of("a1"));
  }

  @Test
  void callThatSwallowsItsTimeoutSendsNothing() {
    produce(List.of("a1"));

    subscribe(
        config().handlerTimeout(Duration.ofSeconds(1)),
        (record, tx) -> {
          tx.send(ProducerRecord.of(output, "a", "attempt " + record.attempt()));
          try {
            new CountDownLatch(2 - record.attempt()).await();
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
          }
        });

    assertOutput(List.of("attempt 2"));
  }

  @Test
  void recordWhoseSendIsInvalidIsDeadLetteredWithoutItsOtherSends() {
    produce(List.of("a1", "a-large", "b-name", "b-partition", "a2", "b1"));

    var member =
        subscribe(
            config(),
            (record, tx) -> {
              copy(record, tx);
              switch (record.value()) {
                case "a-large" -> tx.send(ProducerRecord.of(output, "a", "x".repeat(20 << 20)));
                case "b-name" -> tx.send(ProducerRecord.of("no such name", "b", ""));
                case "b-partition" -> tx.send(ProducerRecord.of(output, 7, "b", ""));
                default -> {}
              }
            });

    assertOutput(List.of("a1", "a2", "b1"));
    await().until(() -> member.stats().deadLetters() == 3);
    var letters = read(ConsumerConfig.deadLetterTopic(name, name));
    assertThat(letters)
        .extracting(ConsumerRecord::value)
        .containsExactlyInAnyOrder("a-large", "b-name", "b-partition");
    assertThat(letters).anyMatch(each -> FailureHeaders.of(each).reason().contains("TooLarge"));
  }

  private void copyAndSendToMissingTopic(
      ConsumerRecord<String, String> record, HandlerTransaction<String, String> tx) {
    copy(record, tx);
    if (record.value().equals("a2")) {
      tx.send(ProducerRecord.of(name + "-missing", "a", "a2"));
    }
  }

  @Test
  void missingTopicHoldsBackOnlyTheKeysThatNeedIt() {
    produce(List.of("a1", "a2", "b1", "a3", "b2"));

    var member = subscribe(config(), this::copyAndSendToMissingTopic);

    assertOutput(List.of("a1", "b1", "b2"));
    await().until(() -> member.problem().orElse("").contains("-missing' does not exist"));
    createTopic(name + "-missing", 1);
    assertOutput(List.of("a1", "a2", "a3", "b1", "b2"));
    await().until(() -> member.problem().isEmpty());
    assertThat(member.stats().deadLetters()).isZero();
  }

  @Test
  void closeLeavesResultsThatWaitForATopicToTheNextOwner() {
    produce(List.of("a1", "a2", "a3"));
    var member = subscribe(config(), this::copyAndSendToMissingTopic);
    assertOutput(List.of("a1"));

    member.close(HOUR);

    subscribe(config(), this::copy);
    assertOutput(List.of("a1", "a2", "a3"));
  }

  @Test
  void handlerStopsWhileTooManyResultsWait() {
    produce(numbered(1_000));
    var calls = new AtomicInteger();
    String large = "x".repeat(10_000);

    var member =
        subscribe(
            config().prefetch(Prefetch.of(1_000).withBytes(400_000)),
            (record, tx) -> {
              calls.incrementAndGet();
              tx.send(ProducerRecord.of(name + "-missing", record.key(), large));
            });

    await().until(() -> member.problem().isPresent());
    assertThat(calls.get()).isLessThan(15);
    createTopic(name + "-missing", 1);
    await().until(() -> member.stats().handled() == 1_000);
  }

  /** All first halves come before any second one, and are more than the prefetch. */
  @Test
  void recordsWaitForALaterCallWithoutCreditAndDoNotDelayAClose() {
    Map<String, ConsumerRecord<String, String>> waiting = new ConcurrentHashMap<>();
    TransactionalHandler<String, String, String, String> pair =
        (record, tx) -> {
          var first = waiting.put(record.value(), record);
          if (first != null && first.offset() != record.offset() && tx.ack(first)) {
            assertThat(tx.ack(first)).isFalse();
            tx.ack(record);
            copy(record, tx);
          }
        };
    List<String> values = numbered(500);
    var config = config().ackMode(AckMode.MANUAL).prefetch(20);
    produce(values);
    var member = subscribe(config, pair);
    await().until(() -> waiting.size() == 500);
    member.close(HOUR);

    produce(values);
    var next = subscribe(config, pair);

    assertOutput(values);
    await().until(() -> next.stats().handled() == 1_000);
  }

  @Test
  void callThatIsGivenUpTakesAlongWhatItHasAcknowledged() {
    produce(List.of("a1", "a2"));
    List<ConsumerRecord<String, String>> pair = new ArrayList<>();

    var member =
        subscribe(
            config().ackMode(AckMode.MANUAL),
            (record, tx) -> {
              pair.add(record);
              if (pair.size() == 2) {
                pair.forEach(tx::ack);
                tx.send(ProducerRecord.of(output, 7, "a", "no such partition"));
              }
            });

    await().until(() -> member.stats().deadLetters() == 2);
    assertThat(values(ConsumerConfig.deadLetterTopic(name, name))).containsExactly("a1", "a2");
    assertThatThrownBy(() -> member.ack(pair.get(0)))
        .hasMessageContaining("HandlerTransaction.ack");
  }

  @Test
  void seekAndCommitFollowTheResultsOfEarlierCalls() {
    produce(List.of("a1", "a2", "a3"));
    var member = subscribe(config(), this::copyAndSendToMissingTopic);
    await().until(() -> member.health().contains("2 records wait"));
    var partition = read(name).get(0).topicPartition();

    member.seek(partition, 4);
    produce(List.of("a4", "a5"));

    assertThatThrownBy(() -> member.commit(Duration.ofMillis(200)))
        .hasMessageContainingAll("not committed yet", "-missing");
    assertThat(member.assignment()).contains(partition);
    createTopic(name + "-missing", 1);
    member.commit(HOUR);
    assertThat(values(output)).startsWith("a1", "a2", "a3");
    assertOutput(List.of("a1", "a2", "a3", "a5"));
  }

  private static List<String> ofOneKey(int from, int to) {
    return IntStream.range(from, to).mapToObj(i -> "a" + i).toList();
  }

  /** Who seeks while the call for offset 10 runs. */
  enum Seeker {
    HANDLER,
    CALLBACK,
    HANDLER_THAT_THEN_CLOSES
  }

  @ParameterizedTest
  @EnumSource
  void seekKeepsTheResultsOfAllCallsThatHaveBegun(Seeker seeker) throws Exception {
    produce(ofOneKey(0, 30));
    var member = new CompletableFuture<Subscription>();
    var producer = client.producer(string(), string());

    member.complete(
        subscribe(
            config(),
            (record, tx) -> {
              copy(record, tx);
              Runnable seek = () -> member.join().seek(record.topicPartition(), 25);
              if (record.offset() == 10 && seeker == Seeker.CALLBACK) {
                var sought = new CountDownLatch(1);
                producer
                    .send(ProducerRecord.of(name, record.partition(), "a", "a30"))
                    .thenRun(seek)
                    .thenRun(sought::countDown);
                sought.await();
              } else if (record.offset() == 10) {
                producer.send(ProducerRecord.of(name, record.partition(), "a", "a30"));
                seek.run();
                if (seeker == Seeker.HANDLER_THAT_THEN_CLOSES) {
                  member.join().close(HOUR);
                }
              }
            }));
    if (seeker == Seeker.HANDLER_THAT_THEN_CLOSES) {
      member.join().awaitTermination();
      subscribe(config(), this::copy);
    }

    assertOutput(Stream.concat(ofOneKey(0, 11).stream(), ofOneKey(25, 31).stream()).toList());
  }

  @Test
  void seekBackwardsRepeatsTheRecords() {
    produce(List.of("a1", "a2"));
    var member = subscribe(config(), this::copy);
    assertOutput(List.of("a1", "a2"));

    member.seek(read(name).get(0).topicPartition(), 1);

    assertOutput(List.of("a1", "a2", "a2"));
  }

  @Test
  void seekBeyondTheEndIsReportedAndSkipsNothing() {
    produce(List.of("a1"));
    var error = new CompletableFuture<Throwable>();
    var member = subscribe(config().errorListener(error::complete), this::copy);
    assertOutput(List.of("a1"));

    member.seek(read(name).get(0).topicPartition(), 99_999);

    await().until(error::isDone);
    assertThat(error.join()).hasMessageContainingAll("seek in " + name, "is discarded");
    produce(List.of("a2"));
    assertOutput(List.of("a1", "a2"));
  }

  @Test
  void stopCommitsTheResultsBeforeTheBadRecord() {
    produce(ofOneKey(0, 30));

    var member =
        subscribe(
            config()
                .failurePolicy(
                    FailurePolicy.builder().finalAction(FailurePolicy.Action.STOP).build()),
            (record, tx) -> {
              if (record.offset() == 20) {
                throw new PermanentFailureException("bad");
              }
              copy(record, tx);
            });

    assertThatThrownBy(member::awaitTermination).hasMessageContaining("STOP");
    assertThat(values(output)).isEqualTo(ofOneKey(0, 20));
  }

  /** The only replica of a partition goes down after the handler has got its record. */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  @Tag("faults")
  void partitionWithoutALeaderHoldsBackOnlyTheResultsThatNeedIt(boolean isInput) throws Exception {
    String fragile = name + "-fragile";
    client.admin().createTopic(TopicSpec.of(fragile, 3, 1)).join();
    int partition = cluster.leaderOf(fragile, 0) == cluster.coordinator() ? 1 : 0;
    int broker = cluster.leaderOf(fragile, partition);
    var stopped = new CountDownLatch(1);
    var member =
        subscribe(
            isInput ? ConsumerConfig.builder(name, name, fragile) : config(),
            (record, tx) -> {
              copy(record, tx);
              if (record.key().equals("a")) {
                cluster.stop(broker);
                stopped.countDown();
                if (!isInput) {
                  tx.send(ProducerRecord.of(fragile, partition, "a", "a1"));
                }
              }
            });
    try (var producer = client.producer(string(), string())) {
      producer.send(ProducerRecord.of(isInput ? fragile : name, partition, "a", "a1"));
    }
    stopped.await();
    try {
      produce(List.of("b1"));
      await().until(() -> member.stats().handled() == 1);
      assertThat(member.health()).contains("-fragile");
    } finally {
      cluster.start(broker);
    }
    assertOutput(List.of("a1", "b1"));
  }

  /** The sends of this member would wait for space for 48 minutes. */
  @Test
  void fullTopicDoesNotHoldBackOtherKeys() {
    String full = name + "-full";
    client.admin().createTopic(TopicSpec.builder(full).maxPartitionBytes(1 << 20).build()).join();
    try (var producer = client.producer(string(), string())) {
      producer.send(ProducerRecord.of(full, "x".repeat(900_000))).join();
    }
    produce(List.of("a1", "b1"));

    var member =
        subscribe(
            config().sessionTimeout(HOUR),
            (record, tx) -> {
              copy(record, tx);
              if (record.key().equals("a")) {
                tx.send(ProducerRecord.of(full, "a", "x".repeat(900_000)));
              }
            });

    assertOutput(List.of("b1"));
    await().until(() -> member.problem().orElse("").contains("PARTITION_FULL"));
    client.admin().alterTopic(full, TopicChange.builder().maxPartitionBytes(0).build()).join();
    assertOutput(List.of("a1", "b1"));
  }

  @Test
  void arrayMayBeFilledAgainAndTheTransactionEndsWithTheCall() {
    produce(List.of("a1"));
    var leaked = new CompletableFuture<HandlerTransaction<String, byte[]>>();

    client.subscribeTransactional(
        config().build(),
        string(),
        string(),
        string(),
        Serdes.bytes(),
        (record, tx) -> {
          byte[] scratch = {'a', '1'};
          tx.send(ProducerRecord.of(output, "a", scratch));
          scratch[1] = '2';
          tx.send(ProducerRecord.of(output, "a", scratch));
          leaked.complete(tx);
        });

    assertOutput(List.of("a1", "a2"));
    assertThatThrownBy(() -> leaked.join().send(ProducerRecord.of(output, new byte[1])))
        .hasMessageContaining("the handler has returned");
  }

  @Test
  void observersSeeEachSendUntilItIsCommittedOrDiscarded() {
    produce(List.of("a1"));
    var meters = new SimpleMeterRegistry();

    subscribe(
        config().observer(new ClientMetrics(meters, "test")),
        (record, tx) -> {
          copy(record, tx);
          if (record.attempt() == 1) {
            throw new IllegalStateException("after the send");
          }
        });

    await().until(() -> meters.find("millrace.client.send.duration").timers().size() == 2);
    assertThat(meters.find("millrace.client.send.duration").timers())
        .extracting(timer -> timer.getId().getTag("error") + " " + timer.count())
        .containsExactlyInAnyOrder("none 1", "MillraceException 1");
  }

  @Test
  void staticMemberStopsWhenItsTransactionalIdIsTakenOver() {
    produce(List.of("a1"));
    var member = subscribe(config().instanceId("one"), this::copy);
    assertOutput(List.of("a1"));

    client.transactionalProducer(name + "-one", string(), string()).transact(tx -> {});
    produce(List.of("a2"));

    assertThatThrownBy(member::awaitTermination).isInstanceOf(ProducerFencedException.class);
    assertOutput(List.of("a1"));
  }
}
