package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaSocket.eventually;
import static io.millrace.cluster.kafka.KafkaTransactor.LONG_TIMEOUT_MILLIS;
import static io.millrace.cluster.kafka.KafkaTransactor.errorOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.cluster.kafka.KafkaTransactor.Dialect;
import io.millrace.embedded.ClusterFixture;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsOptions;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.admin.TransactionListing;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TransactionalIdNotFoundException;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Transactions of Kafka's Java client, which uses protocol version 2. {@link
 * KafkaTransactionWireIT} has version 1, and requests that arrive late.
 */
@EmbeddedMillrace
class KafkaTransactionIT {

  private static ClusterFixture cluster;
  private static Admin admin;

  /** The name of this test's topic, group and transactional id. */
  private final String name = UUID.randomUUID().toString();

  private final TopicPartition partition = new TopicPartition(name, 0);
  private final List<AutoCloseable> clients = new ArrayList<>();
  private KafkaReader reader;

  @BeforeAll
  static void connect(EmbeddedCluster started) {
    cluster = ClusterFixture.of(started);
    admin = Admin.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()));
  }

  @AfterAll
  static void disconnect() {
    admin.close();
  }

  @BeforeEach
  void createTopic() throws Exception {
    reader = readerOfNewTopic(name);
  }

  @AfterEach
  void closeClients() throws Exception {
    for (AutoCloseable client : clients) {
      client.close();
    }
  }

  @Test
  void commitsAndAbortsOverTopics() throws Exception {
    String other = name + "-other";
    KafkaReader otherReader = readerOfNewTopic(other);
    var producer = producer(name);

    begin(producer, "a");
    producer.send(new ProducerRecord<>(other, "A", "")).get();
    producer.abortTransaction();
    begin(producer, "b");
    producer.send(new ProducerRecord<>(other, "B", "")).get();
    assertThat(reader.readCommitted()).isEmpty();
    assertThat(otherReader.readCommitted()).isEmpty();
    producer.commitTransaction();

    assertThat(reader.readWhenStable()).containsExactly("b");
    assertThat(otherReader.readWhenStable()).containsExactly("B");
    assertThat(reader.readUncommitted()).containsExactly("a", "b");
    assertThat(admin.describeFeatures().featureMetadata().get().finalizedFeatures())
        .extractingByKey("transaction.version")
        .returns((short) 2, range -> range.maxVersionLevel());
  }

  /** Each letter is a transaction of two records, which aborts if the letter is x. */
  @ParameterizedTest
  @ValueSource(strings = {"xa", "axxb", "ax", "x"})
  void consumerPassesAbortedRecordsAndReachesTheEnd(String log) throws Exception {
    var producer = producer(name);
    for (String key : log.split("")) {
      begin(producer, key, key);
      if (key.equals("x")) {
        producer.abortTransaction();
      } else {
        producer.commitTransaction();
      }
    }

    String all = log.replaceAll(".", "$0$0");
    assertThat(String.join("", reader.readWhenStable())).isEqualTo(all.replace("x", ""));
    assertThat(reader.committedPosition()).as("markers take no offset").isEqualTo(all.length());
    assertThat(String.join("", reader.readUncommitted())).isEqualTo(all);

    begin(producer, "z");
    producer.commitTransaction();
    assertThat(reader.readWhenStable()).containsExactly("z");
  }

  @Test
  void openTransactionHoldsBackLaterCommits() throws Exception {
    var slow = producer(name);
    var fast = producer(name + "-fast");
    begin(fast, "before");
    fast.commitTransaction();
    assertThat(reader.readWhenStable()).containsExactly("before");
    begin(slow, "open");
    begin(fast, "after");
    fast.commitTransaction();

    assertThat(reader.lastStableOffset()).isEqualTo(1);
    assertThat(reader.highWatermark()).isEqualTo(3);
    assertThat(reader.readCommitted()).isEmpty();
    assertThat(reader.readUncommitted()).containsExactly("before", "open", "after");

    slow.abortTransaction();
    assertThat(reader.readWhenStable()).containsExactly("after");
  }

  @Test
  void newProducerAbortsAndFencesItsPredecessor() throws Exception {
    var zombie = producer(name);
    begin(zombie, "zombie");

    var successor = producer(name);
    begin(successor, "successor");

    assertThatThrownBy(zombie::commitTransaction).isInstanceOf(ProducerFencedException.class);
    successor.commitTransaction();
    assertThat(reader.readWhenStable()).containsExactly("successor");
  }

  @Test
  void timeoutAbortsATransactionAndReleasesReaders() throws Exception {
    var stalled = producer(name, 1000);
    stalled.beginTransaction();
    // On a busy machine, this write may itself come too late. The outcome is the same.
    var unused = stalled.send(new ProducerRecord<>(name, "stalled", ""));
    stalled.flush();
    var other = producer(name + "-other");
    begin(other, "other");
    other.commitTransaction();

    assertThat(reader.readWhenStable()).containsExactly("other");
    assertThatThrownBy(stalled::commitTransaction).isInstanceOf(KafkaException.class);
    awaitState(TransactionState.COMPLETE_ABORT);
  }

  @Test
  void timeoutIsAtMostOneHour() {
    producer(name, 3_600_000);
    assertThatThrownBy(() -> producer(name, 3_600_001))
        .hasMessageContaining(Errors.INVALID_TRANSACTION_TIMEOUT.message());
  }

  @Test
  void offsetsTakeEffectOnlyWithTheCommit() throws Exception {
    var member = member();
    var producer = producer(name);
    producer.beginTransaction();
    producer.sendOffsetsToTransaction(offset(1), member.groupMetadata());
    producer.commitTransaction();
    assertThat(offsets(true)).isEqualTo(offset(1));

    producer.beginTransaction();
    producer.sendOffsetsToTransaction(offset(2), member.groupMetadata());
    assertThat(offsets(false)).isEqualTo(offset(1));
    assertThat(errorOfStableOffsetFetch()).isEqualTo(Errors.UNSTABLE_OFFSET_COMMIT);
    producer.abortTransaction();

    assertThat(offsets(true)).isEqualTo(offset(1));
  }

  @Test
  void memberOfAnEarlierGenerationCannotCommitOffsets() throws Exception {
    var member = member();
    ConsumerGroupMetadata zombie = member.groupMetadata();
    member.enforceRebalance();
    awaitGenerationAbove(member, zombie.generationId());
    var producer = producer(name);

    begin(producer, "zombie");
    assertThatThrownBy(() -> producer.sendOffsetsToTransaction(offset(7), zombie))
        .isInstanceOf(CommitFailedException.class);
    producer.abortTransaction();

    assertThat(offsets(true)).isEmpty();
    assertThat(reader.readWhenStable()).isEmpty();
  }

  @Test
  void adminDescribesAnOpenTransaction() throws Exception {
    var producer = producer(name);
    awaitState(TransactionState.EMPTY);
    begin(producer, "committed");
    producer.commitTransaction();
    awaitState(TransactionState.COMPLETE_COMMIT);
    begin(producer, "first", "second");

    TransactionDescription open = describe();
    assertThat(open.state()).isEqualTo(TransactionState.ONGOING);
    assertThat(open.topicPartitions()).containsExactly(partition);
    assertThat(open.transactionTimeoutMs()).isEqualTo(LONG_TIMEOUT_MILLIS);
    assertThat(open.transactionStartTimeMs()).isPresent();

    assertThat(list(new ListTransactionsOptions().filterProducerIds(Set.of(open.producerId()))))
        .containsExactly(name);
    assertThat(list(inState(TransactionState.ONGOING))).contains(name);
    assertThat(list(inState(TransactionState.COMPLETE_COMMIT))).doesNotContain(name);
    assertThat(list(new ListTransactionsOptions().filterOnDuration(3_600_000))).isEmpty();

    assertThat(admin.describeProducers(List.of(partition)).all().get().get(partition))
        .extracting(state -> state.activeProducers().get(0))
        .returns(open.producerId(), ProducerState::producerId)
        .returns(open.producerEpoch(), ProducerState::producerEpoch)
        .returns(1, ProducerState::lastSequence)
        .returns(OptionalLong.of(1), ProducerState::currentTransactionStartOffset);
    assertThatThrownBy(admin.describeTransactions(List.of("missing")).all()::get)
        .hasCauseInstanceOf(TransactionalIdNotFoundException.class);
    producer.abortTransaction();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void adminEndsAnOpenTransaction(boolean terminate) throws Exception {
    var producer = producer(name);
    begin(producer, "stuck");

    if (terminate) {
      admin.forceTerminateTransaction(name).result().get();
    } else {
      admin.fenceProducers(List.of(name)).all().get();
    }

    assertThat(reader.readWhenStable()).isEmpty();
    assertThatThrownBy(producer::commitTransaction).isInstanceOf(ProducerFencedException.class);
  }

  /**
   * The new coordinator does not know which connections the producer has given up. So it trusts
   * none that is older than its term with a version 1 request, whose epoch does not show its age.
   */
  @Test
  void transactionSurvivesItsCoordinatorButOldVersion1ConnectionsDoNot() throws Exception {
    Map<Integer, KafkaSocket> early = new HashMap<>();
    for (int broker : cluster.ids()) {
      early.put(broker, socket(broker));
      early.get(broker).call(new ApiVersionsRequestData(), 0);
    }
    var producer = producer(name);
    begin(producer, "version 2");
    int crashed = describe().coordinatorId();
    KafkaSocket first = socket(crashed);
    var old = KafkaTransactor.named(name + "-old");
    old = old.after(callInVersion1(first, old.init(LONG_TIMEOUT_MILLIS)));
    callInVersion1(first, old.addPartition(name));
    callInVersion1(socket(cluster.leaderOf(name, 0)), old.write(name, 0, "version 1"));

    cluster.kill(crashed);
    try {
      producer.commitTransaction();
      int coordinator = describe().coordinatorId();
      early.get(coordinator).assertClosedBy(old.abort(), Dialect.VERSION_1.versionOf(old.abort()));
      callInVersion1(socket(coordinator), old.commit());

      assertThat(reader.readWhenStable()).containsExactly("version 2", "version 1");
    } finally {
      cluster.start(crashed);
    }
  }

  private static AbstractResponse callInVersion1(KafkaSocket socket, ApiMessage request) {
    AbstractResponse response =
        socket.callUntilFinal(request, Dialect.VERSION_1.versionOf(request));
    assertThat(errorOf(response)).as("%s", request).isEqualTo(Errors.NONE);
    return response;
  }

  private Errors errorOfStableOffsetFetch() throws Exception {
    var request = KafkaMessages.fetchOffsets(name, name, 0).setRequireStable(true);
    return errorOf(socket(describe().coordinatorId()).callUntilFinal(request, 7));
  }

  private KafkaReader readerOfNewTopic(String topic) throws Exception {
    admin.createTopics(List.of(new NewTopic(topic, 1, (short) 3))).all().get();
    return closeLater(new KafkaReader(cluster.kafkaBootstrapServers(), topic));
  }

  private KafkaSocket socket(int broker) throws IOException {
    return closeLater(new KafkaSocket(cluster, broker));
  }

  private KafkaProducer<String, String> producer(String id) {
    return producer(id, LONG_TIMEOUT_MILLIS);
  }

  private KafkaProducer<String, String> producer(String id, int timeoutMillis) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "transactional.id",
            id,
            "transaction.timeout.ms",
            timeoutMillis,
            "retry.backoff.ms",
            10);
    var producer =
        closeLater(new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()));
    producer.initTransactions();
    return producer;
  }

  /** Begins a transaction, and waits until its records are stored. */
  private void begin(KafkaProducer<String, String> producer, String... keys) throws Exception {
    producer.beginTransaction();
    for (String key : keys) {
      producer.send(new ProducerRecord<>(name, key, "")).get();
    }
  }

  private KafkaConsumer<String, String> member() {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "group.id",
            name,
            "enable.auto.commit",
            false,
            "fetch.max.wait.ms",
            10);
    var member =
        closeLater(new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer()));
    member.subscribe(List.of(name));
    awaitGenerationAbove(member, 0);
    return member;
  }

  private static void awaitGenerationAbove(KafkaConsumer<?, ?> member, int generation) {
    eventually()
        .until(
            () -> {
              member.poll(Duration.ofMillis(10));
              return member.groupMetadata().generationId() > generation
                  && !member.assignment().isEmpty();
            });
  }

  private Map<TopicPartition, OffsetAndMetadata> offset(long offset) {
    return Map.of(partition, new OffsetAndMetadata(offset));
  }

  private Map<TopicPartition, OffsetAndMetadata> offsets(boolean stable) throws Exception {
    var options = new ListConsumerGroupOffsetsOptions().requireStable(stable);
    return admin.listConsumerGroupOffsets(name, options).partitionsToOffsetAndMetadata().get();
  }

  private TransactionDescription describe() throws Exception {
    return admin.describeTransactions(List.of(name)).description(name).get();
  }

  private void awaitState(TransactionState state) {
    eventually().untilAsserted(() -> assertThat(describe().state()).isEqualTo(state));
  }

  private static ListTransactionsOptions inState(TransactionState state) {
    return new ListTransactionsOptions().filterStates(Set.of(state));
  }

  private static List<String> list(ListTransactionsOptions options) throws Exception {
    return admin.listTransactions(options).all().get().stream()
        .map(TransactionListing::transactionalId)
        .toList();
  }

  private <T extends AutoCloseable> T closeLater(T client) {
    clients.add(client);
    return client;
  }
}
