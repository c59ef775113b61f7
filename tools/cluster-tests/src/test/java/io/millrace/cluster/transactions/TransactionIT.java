package io.millrace.cluster.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.admin.TransactionAdmin;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.errors.TransactionUnknownException;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.Transaction;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Transactions of the native client on three brokers. */
class TransactionIT {

  private static final Duration LONG = Duration.ofMillis(ClusterFixture.WAIT_MILLIS);
  private static final Duration POLL = Duration.ofMillis(50);

  private static ClusterFixture cluster;

  /** The topic, group and transactional id of a test. */
  private final String name = "t" + UUID.randomUUID();

  private final String output = name + "-out";
  private final TopicPartition partition = new TopicPartition(name, 0);
  private MillraceClient client;
  private TransactionalProducer<String, String> producer;

  /** Thrown by a body in order to abort. */
  private static final class Abort extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  @BeforeAll
  static void startCluster() throws IOException {
    cluster =
        ClusterFixture.builder().brokers(3).setting("retention.check.interval.millis", 100).start();
  }

  @AfterAll
  static void stopCluster() throws IOException {
    cluster.close();
  }

  @BeforeEach
  void connect() {
    client = cluster.connect();
    producer = producer(name, LONG);
  }

  @AfterEach
  void disconnect() {
    client.close(Duration.ZERO);
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  private TransactionalProducer<String, String> producer(String id, Duration timeout) {
    var config = ProducerConfig.builder().transactionTimeout(timeout).build();
    return client.transactionalProducer(id, config, Serdes.string(), Serdes.string());
  }

  private void createTopic(String topic, int partitions) {
    client.admin().createTopic(TopicSpec.of(topic, partitions, 3)).join();
  }

  /** Stores records whose key is their first letter. */
  private static void store(Transaction<String, String> tx, String topic, String... values) {
    List.of(values).stream()
        .map(value -> tx.send(ProducerRecord.of(topic, value.substring(0, 1), value)))
        .toList()
        .forEach(CompletableFuture::join);
  }

  private void commit(String... values) {
    producer.transact(tx -> store(tx, name, values));
  }

  private void abort(String... values) {
    abortAfter(tx -> store(tx, name, values));
  }

  private void abortAfter(java.util.function.Consumer<Transaction<String, String>> body) {
    assertThrows(
        Abort.class,
        () ->
            producer.transact(
                tx -> {
                  body.accept(tx);
                  throw new Abort();
                }));
  }

  private void sendPlain(String value) {
    try (var plain = client.producer(Serdes.string(), Serdes.string())) {
      plain.send(ProducerRecord.of(name, value, value)).join();
    }
  }

  /** Reads up to the last stable offsets. */
  private List<String> read(String topic) {
    List<String> values = new ArrayList<>();
    try (var reader = client.reader(Serdes.string(), Serdes.string())) {
      var partitions = reader.assignAll(topic);
      var ends = reader.endOffsets();
      await()
          .until(
              () -> {
                reader.poll(POLL).forEach(record -> values.add(record.value()));
                return partitions.stream().allMatch(p -> reader.position(p) >= ends.get(p));
              });
    }
    return values;
  }

  private long offset(OffsetSpec spec) {
    return client.admin().listOffsets(List.of(partition), spec).join().get(partition).offset();
  }

  private Consumer<String, String> consumer() {
    var config =
        ConsumerConfig.builder(name, name)
            .ackMode(AckMode.MANUAL)
            .sessionTimeout(LONG)
            .prefetch(Prefetch.of(50).withMaxPollRecords(10))
            .build();
    return client.consumer(config, Serdes.string(), Serdes.string());
  }

  private static List<ConsumerRecord<String, String>> poll(Consumer<String, String> consumer) {
    return await().until(() -> consumer.poll(POLL), records -> !records.isEmpty());
  }

  private void awaitCommitted(long offset) {
    await()
        .ignoreExceptions()
        .untilAsserted(
            () ->
                assertThat(
                        client.admin().groups().describe(name).join().partitions().get(partition))
                    .extracting(p -> p.committed().offset(), p -> p.lagRecords())
                    .containsExactly(offset, 0L));
  }

  @Test
  void commitsAndAbortsAcrossTopicsAndPartitions() {
    createTopic(name, 3);
    createTopic(output, 1);
    abortAfter(tx -> List.of(name, output).forEach(topic -> store(tx, topic, "a0", "b0", "c0")));
    producer.transact(tx -> List.of(name, output).forEach(t -> store(tx, t, "a1", "b1", "c1")));
    abortAfter(tx -> List.of(name, output).forEach(topic -> store(tx, topic, "a2", "b2", "c2")));

    assertThat(read(name)).containsExactlyInAnyOrder("a1", "b1", "c1");
    assertThat(read(output)).containsExactly("a1", "b1", "c1");
  }

  /** Long aborted runs must not use up the credit, and many short ones take several fetches. */
  @ParameterizedTest
  @ValueSource(ints = {1, 3, 1000})
  void anyPrefetchLimitReadsExactlyTheCommittedRecords(int prefetch) {
    createTopic(name, 1);
    List<String> expected = new ArrayList<>();
    abort(Collections.nCopies(50, "aborted").toArray(String[]::new));
    try (var plain = client.producer(Serdes.string(), Serdes.string())) {
      abortAfter(
          tx -> {
            for (int i = 0; i < 70; i++) {
              store(tx, name, "aborted");
              expected.add("plain " + i);
              plain.send(ProducerRecord.of(name, null, "plain " + i)).join();
            }
            store(tx, name, "aborted", "aborted");
          });
    }

    List<String> values = new ArrayList<>();
    var config = ReaderConfig.builder().prefetch(Prefetch.of(prefetch)).build();
    try (var reader = client.reader(config, Serdes.string(), Serdes.string())) {
      reader.assignAll(name);
      while (reader.position(partition) != 192) {
        reader.poll(POLL).forEach(record -> values.add(record.value()));
      }
    }
    assertThat(values).isEqualTo(expected);
  }

  @Test
  void anOpenTransactionHoldsBackLaterRecords() {
    createTopic(name, 1);
    sendPlain("before");
    producer.transact(
        tx -> {
          store(tx, name, "inside");
          sendPlain("after");
          assertThat(offset(OffsetSpec.latest())).isOne();
          assertThat(read(name)).containsExactly("before");
        });

    assertThat(read(name)).containsExactly("before", "inside", "after");
  }

  @Test
  void groupsAndQueuesSeeOnlyCommittedRecordsAndEndWithoutLag() {
    createTopic(name, 1);
    String queue = name + "-jobs";
    client.admin().queues().create(QueueSpec.builder(queue, name).build()).join();
    var ofGroup = new ConcurrentLinkedQueue<String>();
    var ofQueue = new ConcurrentLinkedQueue<String>();
    client.subscribe(
        ConsumerConfig.builder(name, name).build(),
        Serdes.string(),
        Serdes.string(),
        r -> ofGroup.add(r.value()));
    client.subscribeQueue(
        QueueConsumerConfig.builder(queue).build(),
        Serdes.string(),
        Serdes.string(),
        r -> ofQueue.add(r.value()));

    abort("x", "x");
    commit("a");
    abort("x");
    commit("b");
    abort("x", "x");

    awaitCommitted(7);
    assertThat(ofGroup).containsExactlyInAnyOrder("a", "b");
    commit("c");
    await().until(() -> ofQueue.containsAll(List.of("a", "b", "c")));
    assertThat(ofQueue).hasSize(3);
  }

  @Test
  void aSuccessorAbortsTheOpenTransactionAndFencesItsProducer() {
    createTopic(name, 1);
    var successor = producer(name, LONG);

    var fenced =
        assertThrows(
            ProducerFencedException.class,
            () ->
                producer.transact(
                    tx -> {
                      store(tx, name, "zombie");
                      successor.transact(next -> store(next, name, "first"));
                      tx.send(ProducerRecord.of(name, "zombie"));
                    }));

    assertThat(fenced.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThrows(ProducerFencedException.class, () -> commit("zombie"));
    successor.transact(tx -> store(tx, name, "second"));
    assertThat(read(name)).containsExactly("first", "second");
  }

  @Test
  void theTimeoutAbortsAndTheProducerStaysUsable() {
    createTopic(name, 1);
    producer = producer(name, Duration.ofSeconds(3));

    var aborted =
        assertThrows(
            TransactionAbortedException.class,
            () ->
                producer.transact(
                    tx -> {
                      store(tx, name, "slow");
                      await().until(() -> offset(OffsetSpec.latest()) == 1);
                    }));

    assertThat(aborted.retriable()).isTrue();
    transactWithRetries(producer, tx -> tx.send(ProducerRecord.of(name, "fast")));
    assertThat(read(name)).containsExactly("fast");
  }

  @Test
  void anOperatorFindsAndAbortsATransactionAndItsRecordsCanBeRetried() {
    createTopic(name, 1);
    createTopic(output, 1);
    sendPlain("a");
    TransactionAdmin admin = client.admin().transactions();
    var consumer = consumer();
    var records = poll(consumer);

    var aborted =
        assertThrows(
            TransactionAbortedException.class,
            () ->
                producer.transact(
                    tx -> {
                      store(tx, output, "stuck");
                      tx.ack(consumer, records);
                      assertThat(admin.list().join())
                          .filteredOn("id", name)
                          .singleElement()
                          .extracting("state", "partitions")
                          .containsExactly(
                              TransactionAdmin.State.OPEN, List.of(new TopicPartition(output, 0)));
                      admin.abort(name).join();
                    }));

    assertThat(aborted.retriable()).isTrue();
    producer.transact(tx -> copy(tx, consumer, records));
    assertThat(read(output)).containsExactly("a");
    awaitCommitted(1);
    await().until(() -> admin.list().join().stream().noneMatch(each -> each.id().equals(name)));
    assertThat(admin.listAll().join()).extracting("id").contains(name);
    assertThatThrownBy(admin.abort(name)::join).hasMessageContaining("INVALID_TRANSACTION_STATE");
  }

  @Test
  void aConsumerThatHasLostItsPartitionCannotCommit() {
    createTopic(name, 1);
    createTopic(output, 1);
    sendPlain("a");
    var consumer = consumer();
    var records = poll(consumer);
    client.admin().groups().reset(name, Map.of(partition, 0L), true).join();

    var aborted =
        assertThrows(
            TransactionAbortedException.class,
            () -> producer.transact(tx -> copy(tx, consumer, records)));

    assertThat(aborted.willRedeliver()).isTrue();
    var again = poll(consumer);
    producer.transact(tx -> copy(tx, consumer, again));
    assertThat(read(output)).containsExactly("a");
  }

  @Test
  void eachRecordIsCopiedOnceAcrossRebalances() {
    List<String> values = produceInput();
    try (Copier first = new Copier("first")) {
      first.awaitAssignment();
      values.addAll(produceMore("joining"));
      try (Copier second = new Copier("second")) {
        second.awaitAssignment();
        values.addAll(produceMore("leaving"));
      }
      values.addAll(produceMore("at-last"));
      await().until(() -> first.isHealthy() && read(output).containsAll(values));
    }
    assertThat(read(output)).containsExactlyInAnyOrderElementsOf(values);
  }

  @Test
  @Tag("faults")
  void eachRecordIsCopiedOnceWhileEveryBrokerIsKilledInTurn() throws IOException {
    List<String> values = produceInput();
    try (Copier copier = new Copier("only")) {
      for (int broker : cluster.ids()) {
        values.addAll(produceMore("kill-" + broker));
        cluster.kill(broker); // The copier needs several transactions for these records.
        await()
            .ignoreExceptionsInstanceOf(MillraceException.class)
            .until(() -> copier.isHealthy() && read(output).containsAll(values));
        cluster.start(broker);
      }
    }
    assertThat(read(output)).containsExactlyInAnyOrderElementsOf(values);
  }

  @Test
  @Tag("faults")
  void abortedRecordsOfANewLeaderAreNotTakenForATruncation() throws IOException {
    createTopic(name, 1);
    commit("a");
    try (var reader = client.reader(Serdes.string(), Serdes.string())) {
      reader.assignAll(name);
      await().until(() -> !reader.poll(POLL).isEmpty());
      int leader = cluster.leaderOf(name, 0);
      cluster.kill(leader);
      abort("x");
      await().until(() -> reader.poll(POLL).isEmpty() && reader.position(partition) == 2);
      cluster.start(leader);
      commit("b");

      assertThat(await().until(() -> reader.poll(POLL), records -> !records.isEmpty()))
          .extracting(ConsumerRecord::value)
          .containsExactly("b");
    }
  }

  @Test
  void anAbortedRecordNeitherReplacesAValueNorSurvivesCompaction() {
    var spec = TopicSpec.builder(name).partitions(1).cleanupPolicy(CleanupPolicy.COMPACT);
    client.admin().createTopic(spec.maxCompactionLag(Duration.ofSeconds(1)).build()).join();
    abort("c0");
    commit("a1", "b1");
    abort("a2");
    commit("b3");
    abort("b4", "c4");

    await().untilAsserted(() -> assertThat(read(name)).containsExactly("a1", "b3"));
    client.subscribe(ConsumerConfig.builder(name, name).build(), record -> {});
    awaitCommitted(7);

    commit("a5");
    await().untilAsserted(() -> assertThat(read(name)).containsExactly("b3", "a5"));
  }

  @Test
  void aTopicGrowsDuringATransactionAndAfterAnAbort() {
    createTopic(name, 1);
    String[] before = "a0 b0 c0 d0 e0 f0".split(" ");
    String[] after = "a1 b1 c1 d1 e1 f1".split(" ");
    String[] last = "a2 b2 c2 d2 e2 f2".split(" ");
    try (var admin = cluster.connect()) {
      producer.transact(
          tx -> {
            store(tx, name, before);
            admin.admin().alterTopic(name, TopicChange.builder().partitions(2).build()).join();
            store(tx, name, after);
          });
      abort(after);
      admin.admin().alterTopic(name, TopicChange.builder().partitions(3).build()).join();
    }
    commit(last);

    List<String> values = new ArrayList<>();
    try (var consumer = client.consumer(ConsumerConfig.builder(name, name).build())) {
      await()
          .until(
              () -> {
                consumer
                    .poll(POLL)
                    .forEach(r -> values.add(new String(r.value(), StandardCharsets.UTF_8)));
                return values.size() >= 18;
              });
    }
    for (char key = 'a'; key <= 'f'; key++) {
      String prefix = String.valueOf(key);
      assertThat(values)
          .filteredOn(value -> value.startsWith(prefix))
          .containsExactly(key + "0", key + "1", key + "2");
    }
  }

  @Test
  void retentionWaitsForAnOpenTransactionAndThenRemovesAbortedRecords() {
    var spec = TopicSpec.builder(name).partitions(1).retention(Duration.ofSeconds(1));
    client.admin().createTopic(spec.build()).join();
    client
        .admin()
        .createTopic(
            TopicSpec.builder(output).partitions(1).retention(Duration.ofSeconds(2)).build())
        .join();
    abortAfter(
        tx -> {
          store(tx, name, "open");
          // A later record with a longer retention shows that the open one is overdue.
          producer(output, LONG).transact(clock -> store(clock, output, "clock"));
          var clock = new TopicPartition(output, 0);
          await()
              .until(
                  () ->
                      client
                              .admin()
                              .listOffsets(List.of(clock), OffsetSpec.earliest())
                              .join()
                              .get(clock)
                              .offset()
                          == 1);
          assertThat(offset(OffsetSpec.earliest())).isZero();
        });

    await().until(() -> offset(OffsetSpec.earliest()) == 1);
    assertThat(read(name)).isEmpty();
  }

  private List<String> produceInput() {
    createTopic(name, 4);
    createTopic(output, 2);
    return produceMore("initial");
  }

  private List<String> produceMore(String label) {
    List<String> values = IntStream.range(0, 60).mapToObj(i -> label + "-" + i).toList();
    transactWithRetries(
        producer, tx -> values.forEach(value -> tx.send(ProducerRecord.of(name, value, value))));
    return new ArrayList<>(values);
  }

  private void copy(
      Transaction<String, String> tx,
      Consumer<?, ?> consumer,
      List<ConsumerRecord<String, String>> records) {
    records.forEach(record -> tx.send(ProducerRecord.of(output, record.key(), record.value())));
    tx.ack(consumer, records);
  }

  /** Handles the errors as docs/guides/transactions.md does. */
  private static void transactWithRetries(
      TransactionalProducer<String, String> producer,
      java.util.function.Consumer<Transaction<String, String>> body) {
    while (true) {
      try {
        producer.transact(body);
        return;
      } catch (TransactionAbortedException e) {
        if (e.willRedeliver()) {
          return;
        }
        if (!e.retriable()) {
          throw e;
        }
      } catch (TransactionUnknownException e) {
        return;
      }
    }
  }

  /** Copies records to the output topic on its own thread, until it is closed. */
  private final class Copier implements AutoCloseable {
    private final AtomicBoolean running = new AtomicBoolean(true);
    private final CompletableFuture<Void> done;
    private final Consumer<String, String> consumer = consumer();

    Copier(String id) {
      var own = producer(name + id, LONG);
      done = CompletableFuture.runAsync(() -> run(own), task -> new Thread(task, id).start());
    }

    private void run(TransactionalProducer<String, String> own) {
      try (own;
          consumer) {
        while (running.get()) {
          var records = consumer.poll(POLL);
          transactWithRetries(own, tx -> copy(tx, consumer, records));
        }
      }
    }

    /** Throws if the thread has failed. */
    boolean isHealthy() {
      done.getNow(null);
      return !done.isDone();
    }

    void awaitAssignment() {
      await().until(() -> isHealthy() && !consumer.assignment().isEmpty());
    }

    @Override
    public void close() {
      running.set(false);
      done.join();
    }
  }
}
