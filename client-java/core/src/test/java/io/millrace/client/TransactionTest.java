package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static io.millrace.client.Records.values;
import static io.millrace.protocol.frame.ApiKind.COMMIT;
import static io.millrace.protocol.frame.ApiKind.INIT_PRODUCER_ID;
import static io.millrace.protocol.frame.ApiKind.PRODUCE;
import static io.millrace.protocol.frame.ApiKind.TRANSACTION_END;
import static io.millrace.protocol.frame.ApiKind.TRANSACTION_INIT;
import static io.millrace.protocol.frame.ApiKind.TRANSACTION_LIST;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.Message;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.errors.TransactionUnknownException;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.producer.Transaction;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionInitRequest;
import io.millrace.protocol.message.TransactionListRequest;
import io.millrace.protocol.message.TransactionListResponse;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The transactional producer against fake brokers with scripted faults. */
class TransactionTest extends ConsumerFixture {

  private static final Duration LONG = Duration.ofMinutes(3);
  private static final TopicPartition ONE = new TopicPartition("one", 0);

  private TransactionalProducer<byte[], byte[]> producer;

  @BeforeEach
  void createProducer() {
    producer = producer(ProducerConfig.builder());
  }

  private TransactionalProducer<byte[], byte[]> producer(ProducerConfig.Builder config) {
    return client.transactionalProducer("id", config.build(), Serdes.bytes(), Serdes.bytes());
  }

  @Test
  void transactionDoesNotWaitForAMissingTopic() {
    Duration hour = Duration.ofHours(1);
    var patient = producer(ProducerConfig.builder().maxBlock(hour).deliveryTimeout(hour));

    assertThatThrownBy(() -> patient.transact(tx -> tx.send(Records.to("typo", 0, "a"))))
        .isInstanceOf(TransactionAbortedException.class)
        .hasMessageContaining("'typo' does not exist");
  }

  private void send(String value) {
    producer.transact(tx -> tx.send(to("t", 0, value)));
  }

  private <T> List<T> requests(ApiKind kind, Class<T> type) {
    return cluster.seen(kind).stream().map(each -> type.cast(each.request())).toList();
  }

  /** Returns the END requests in the form "commit 3", with the epoch. */
  private List<String> ends() {
    return requests(TRANSACTION_END, TransactionEndRequest.class).stream()
        .map(end -> (end.getCommit() ? "commit " : "abort ") + end.getTransaction().getEpoch())
        .distinct()
        .toList();
  }

  /** Injects the faults into the next requests of one kind. */
  private void inject(ApiKind target, Fault... faults) {
    var left = new ArrayDeque<>(List.of(faults));
    cluster.script((b, kind, r) -> kind == target && !left.isEmpty() ? left.poll() : Fault.NONE);
  }

  private Consumer<byte[], byte[]> consumer(String topic) {
    return client.consumer(config(topic).sessionTimeout(LONG).ackMode(AckMode.MANUAL).build());
  }

  private static List<ConsumerRecord<byte[], byte[]>> poll(
      Consumer<byte[], byte[]> consumer, int count) {
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    while (records.size() < count) {
      records.addAll(poll(consumer));
    }
    return records;
  }

  private void process(Consumer<?, ?> consumer, List<? extends ConsumerRecord<?, ?>> records) {
    producer.transact(tx -> tx.ack(consumer, records));
  }

  private static boolean isStaging(Message request) {
    return request instanceof CommitRequest commit && commit.getPartitions(0).hasTransaction();
  }

  /** A commit that lacked some of its ranges would have their records processed twice. */
  @Test
  void stagesMoreRangesThanOneCommitHolds() {
    produceKeyed(
        "one",
        IntStream.range(0, 2_400)
            .mapToObj(i -> "ab".charAt(i % 2) + "" + i)
            .toArray(String[]::new));
    Serde<byte[]> serde =
        Serdes.of(
            bytes -> bytes,
            bytes -> {
              if (bytes[0] == 'a') {
                throw new PostponedException("not yet");
              }
              return bytes;
            });
    var consumer =
        client.consumer(
            config("one").sessionTimeout(LONG).ackMode(AckMode.MANUAL).prefetch(5_000).build(),
            serde,
            serde);
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    while (records.size() < 1_200) {
      records.addAll(poll(consumer));
    }

    process(consumer, records);

    assertThat(requests(ApiKind.COMMIT, CommitRequest.class))
        .filteredOn(TransactionTest::isStaging)
        .extracting(request -> request.getPartitions(0).getProcessedCount())
        .containsExactly(1_000, 200);
  }

  // Producing

  @Test
  void eachTransactionHasItsOwnEpochAndStartsAtSequenceZero() {
    producer = producer(ProducerConfig.builder().linger(Duration.ofMinutes(1)));
    send("a");
    producer.transact(tx -> {});
    send("b");

    assertThat(cluster.headers("t", 0))
        .extracting(
            h -> (int) h.producerEpoch(), BatchHeader::baseSequence, h -> (int) h.attributes())
        .containsExactly(
            tuple(0, 0, BatchHeader.TRANSACTIONAL_BIT), tuple(1, 0, BatchHeader.TRANSACTIONAL_BIT));
    assertThat(requests(PRODUCE, ProduceRequest.class))
        .allMatch(r -> r.getTransactionalId().equals("id"));
    assertThat(ends()).containsExactly("commit 0", "commit 1");
    assertThat(cluster.seen(TRANSACTION_INIT)).hasSize(1);
    assertThat(cluster.seen(INIT_PRODUCER_ID)).isEmpty();
  }

  @Test
  void anUnsentRecordOfAnAbortedTransactionNeverJoinsTheNext() {
    cluster.moveLeader("t", 0, 0);
    var bug = new ArithmeticException();
    var lost = new AtomicReference<CompletableFuture<RecordMetadata>>();
    assertThatThrownBy(
            () ->
                producer.transact(
                    tx -> {
                      lost.set(tx.send(to("t", 0, "aborted")));
                      get(tx.send(to("t", 1, "stored")));
                      throw bug;
                    }))
        .isSameAs(bug);
    cluster.moveLeader("t", 0, 1);
    send("committed");

    assertThat(failure(lost.get()).code()).isEqualTo(ErrorCode.TRANSACTION_ABORTED);
    assertThat(cluster.values("t", 0)).containsExactly("committed");
    assertThat(ends()).containsExactly("abort 0", "commit 1");
  }

  @Test
  void anAbortIsRetriableIfTheTopicWasCreatedAgainButNotIfItIsGone() {
    send("a");
    cluster.deleteTopic("t");
    cluster.createTopic("t", 6);
    assertThat(assertThrows(TransactionAbortedException.class, () -> send("b")).retriable())
        .isTrue();
    send("b");
    assertThat(cluster.values("t", 0)).containsExactly("b");

    cluster.deleteTopic("t");
    assertThat(assertThrows(TransactionAbortedException.class, () -> send("c")).retriable())
        .isFalse();
  }

  @Test
  void aFailedSendAbortsEvenIfTheBodyHidesIt() {
    inject(PRODUCE, Fault.rejectEach(ErrorCode.RECORD_TOO_LARGE));
    var rejected =
        assertThrows(
            TransactionAbortedException.class,
            () -> producer.transact(tx -> tx.send(to("t", 0, "a")).complete(null)));
    assertThat(rejected).hasCauseInstanceOf(RecordTooLargeException.class);
    assertThat(rejected.retriable()).isFalse();

    assertThrows(
        TransactionAbortedException.class,
        () ->
            producer.transact(
                tx ->
                    assertThatIllegalArgumentException()
                        .isThrownBy(() -> tx.send(to("?", 0, "b")))));
    assertThat(ends()).containsExactly("abort 0", "abort 1");
  }

  @Test
  void sendWaitsForBufferSpaceAndRetriesWhileThePreviousTransactionEnds() {
    inject(PRODUCE, Fault.rejectEach(ErrorCode.CONCURRENT_TRANSACTION));
    producer = producer(ProducerConfig.builder().batchBytes(256).bufferBytes(1024));
    producer.transact(tx -> numbers(0, 100).forEach(value -> tx.send(to("t", 0, value))));

    assertThat(cluster.values("t", 0)).isEqualTo(numbers(0, 100));
  }

  @Test
  void sequencesContinueWhenTheTopicGrowsDuringATransaction() {
    producer.transact(
        tx -> {
          get(tx.send(to("one", 0, "before")));
          cluster.addPartitions("one", 1);
          get(tx.send(to("one", 0, "rerouted")));
          tx.send(to("one", 0, "after"));
          tx.send(to("one", 1, "new"));
        });

    assertThat(cluster.values("one", 0)).containsExactly("before", "rerouted", "after");
    assertThat(cluster.values("one", 1)).containsExactly("new");
  }

  // Outcomes

  @Test
  void aCommitWhoseResponseIsLostIsRepeated() {
    inject(TRANSACTION_END, new Fault.Drop(true));
    send("a");
    send("b");

    assertThat(ends()).containsExactly("commit 0", "commit 1");
  }

  @Test
  void anAbortByTheCoordinatorSettlesAnUnansweredCommit() {
    inject(TRANSACTION_END, new Fault.Drop(false), Fault.reject(ErrorCode.TRANSACTION_ABORTED));

    var aborted = assertThrows(TransactionAbortedException.class, () -> send("a"));

    assertThat(aborted.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(aborted.retriable()).isTrue();
    send("b");
    assertThat(ends()).containsExactly("commit 0", "abort 0", "commit 1");
  }

  @Test
  void afterAnUnknownOutcomeTheProducerRecoversWithItsOldEpoch() {
    send("a");
    inject(TRANSACTION_END, Fault.reject(ErrorCode.SERVER_ERROR));
    var unknown = assertThrows(TransactionUnknownException.class, () -> send("b"));
    assertThat(unknown.outcome()).isEqualTo(Outcome.UNKNOWN);
    send("c");

    var inits = requests(TRANSACTION_INIT, TransactionInitRequest.class);
    assertThat(inits).extracting(init -> init.getTransaction().getEpoch()).containsExactly(0, 1);
    assertThat(inits.get(1).getInstance()).isEqualTo(inits.get(0).getInstance());
    assertThat(ends()).containsExactly("commit 0", "commit 1", "commit 2");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void fencingIsFinal(boolean afterALostResponse) {
    Fault fenced = Fault.reject(ErrorCode.PRODUCER_FENCED);
    inject(TRANSACTION_END, afterALostResponse ? new Fault.Drop(true) : fenced, fenced);

    assertThat(assertThrows(ProducerFencedException.class, () -> send("a")).outcome())
        .isEqualTo(afterALostResponse ? Outcome.UNKNOWN : Outcome.NOT_DONE);
    assertThat(assertThrows(ProducerFencedException.class, () -> send("b")).outcome())
        .isEqualTo(Outcome.NOT_DONE);
    assertThat(cluster.seen(TRANSACTION_INIT)).hasSize(1);
  }

  @Test
  void anInterruptAbortsAndKeepsTheFlag() {
    assertThrows(
        TransactionAbortedException.class,
        () ->
            producer.transact(
                tx -> {
                  get(tx.send(to("t", 0, "a")));
                  Thread.currentThread().interrupt();
                }));

    assertThat(Thread.interrupted()).isTrue();
    await().until(() -> ends().equals(List.of("abort 0")));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void closingAbortsTheOpenTransaction(boolean wholeClient) {
    Runnable close = wholeClient ? client::close : producer::close;
    assertThrows(
        TransactionAbortedException.class,
        () ->
            producer.transact(
                tx -> {
                  get(tx.send(to("t", 0, "a")));
                  get(CompletableFuture.runAsync(close));
                }));

    assertThat(ends()).containsExactly("abort 0");
    assertThrows(ClientClosedException.class, () -> send("b"));
  }

  @Test
  void rejectsUseOutsideTheBody() {
    var escaped = new AtomicReference<Transaction<byte[], byte[]>>();
    producer.transact(escaped::set);
    assertThatIllegalStateException().isThrownBy(() -> escaped.get().send(to("t", 0, "late")));
    assertThatIllegalStateException().isThrownBy(() -> producer.transact(tx -> send("nested")));
    assertThatThrownBy(
            () ->
                producer.transact(
                    tx -> CompletableFuture.runAsync(() -> tx.send(to("t", 0, "a"))).join()))
        .hasCauseInstanceOf(IllegalStateException.class);

    assertThat(cluster.seen(PRODUCE)).isEmpty();
  }

  @Test
  void concurrentCallersTakeTurns() {
    numbers(0, 20).parallelStream().forEach(this::send);

    assertThat(cluster.values("t", 0)).containsExactlyInAnyOrderElementsOf(numbers(0, 20));
    assertThat(ends()).hasSize(20);
  }

  // Consumed records

  @Test
  void recordsStayPendingUntilATransactionCommitsThem() {
    produce("one", 0, 0, 4);
    var consumer = consumer("one");
    var records = poll(consumer, 4);
    consumer.ack(records.get(0));
    var batch = List.of(records.get(1), records.get(3));

    inject(TRANSACTION_END, Fault.reject(ErrorCode.TRANSACTION_ABORTED));
    assertThrows(TransactionAbortedException.class, () -> process(consumer, batch));
    consumer.commit(LONG);
    assertThat(committed("one", 0)).isEqualTo(1);

    // Only the staged progress can get through.
    cluster.script(
        (b, kind, r) -> kind == COMMIT && !isStaging(r) ? new Fault.Silence(false) : Fault.NONE);
    process(consumer, batch);
    assertThat(committed("one", 0)).isEqualTo(2);
    assertThat(cluster.processedAbove("g", "one", 0)).containsExactly(3L);
    assertThat(consumer.stats().unacknowledged()).isOne();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void afterAnUnknownOutcomeTheLeaderDecidesWhatIsRedelivered(boolean committed) {
    produce("one", 0, 0, 2);
    var consumer = consumer("one");
    var records = poll(consumer, 2);
    inject(TRANSACTION_END, new Fault.Drop(committed), Fault.reject(ErrorCode.SERVER_ERROR));
    assertThrows(TransactionUnknownException.class, () -> process(consumer, records));
    produce("one", 0, 2, 1);

    var stale = assertThrows(TransactionAbortedException.class, () -> process(consumer, records));

    assertThat(stale.willRedeliver()).isTrue();
    List<String> expected = committed ? numbers(2, 1) : numbers(0, 3);
    assertThat(values(poll(consumer, expected.size()))).isEqualTo(expected);
  }

  @Test
  void aLostPartitionAbortsAndTheOtherRecordsAreRedelivered() {
    produce("t", 0, 0, 1);
    produce("t", 1, 1, 1);
    var consumer = consumer("t");
    var records = poll(consumer, 2);
    cluster.script((b, kind, r) -> kind == ApiKind.FETCH ? new Fault.Silence(false) : Fault.NONE);
    cluster.fence("g", "t", 0, cluster.claimEpoch("g", "t", 0) + 1);

    var aborted = assertThrows(TransactionAbortedException.class, () -> process(consumer, records));

    assertThat(aborted.willRedeliver()).isTrue();
    assertThat(aborted.retriable()).isFalse();
    assertThat(ends()).containsExactly("abort 0");
    inject(PRODUCE);
    assertThat(values(poll(consumer, 2))).containsExactlyInAnyOrder("v0", "v1");
  }

  @Test
  void aSeekThatOvertakesTheStagingAborts() {
    produce("one", 0, 0, 1);
    var consumer = consumer("one");
    var records = poll(consumer, 1);
    var release = new CompletableFuture<Void>();
    cluster.script((b, kind, r) -> isStaging(r) ? new Fault.Hold(release) : Fault.NONE);
    var transaction = CompletableFuture.runAsync(() -> process(consumer, records));
    await().until(() -> cluster.seen(COMMIT).stream().anyMatch(each -> isStaging(each.request())));

    consumer.seek(ONE, 0);
    release.complete(null);

    assertThat(failure(transaction)).isInstanceOf(TransactionAbortedException.class);
    assertThat(ends()).containsExactly("abort 0");
  }

  @Test
  void stagingWaitsForTheCommitOfASeek() {
    produce("one", 0, 0, 1);
    var consumer = consumer("one");
    poll(consumer, 1);
    var release = new CompletableFuture<Void>();
    cluster.script(
        (b, kind, r) -> kind == COMMIT && !isStaging(r) ? new Fault.Hold(release) : Fault.NONE);
    consumer.seek(ONE, 0);
    var records = poll(consumer, 1);
    var transaction = new Thread(() -> process(consumer, records));
    transaction.start();
    await().until(() -> transaction.getState() == Thread.State.TIMED_WAITING);
    assertThat(cluster.seen(COMMIT)).noneMatch(each -> isStaging(each.request()));

    release.complete(null);

    await().until(() -> !transaction.isAlive());
    assertThat(committed("one", 0)).isOne();
  }

  @Test
  void rejectsRecordsThatItCannotAcknowledge() {
    produce("one", 0, 0, 1);
    var consumer = consumer("one");
    var records = poll(consumer, 1);
    var automatic = client.consumer(config("t").build());
    var ofAnotherTopic = consumer("t");
    var other = producer(ProducerConfig.builder());

    assertThatIllegalStateException()
        .isThrownBy(() -> process(automatic, List.of()))
        .withMessageContaining("MANUAL");
    assertThatIllegalArgumentException().isThrownBy(() -> process(ofAnotherTopic, records));
    assertThatIllegalStateException()
        .isThrownBy(
            () ->
                other.transact(
                    tx -> {
                      tx.ack(consumer, records);
                      process(consumer, records);
                    }))
        .withMessageContaining("another transaction");
    assertThat(ends()).noneMatch(end -> end.startsWith("commit"));
  }

  @Test
  void adminListsEveryPage() {
    cluster.script(
        (broker, kind, request) -> {
          if (kind != TRANSACTION_LIST) {
            return Fault.NONE;
          }
          String id = ((TransactionListRequest) request).getAfter() + "a";
          var page = TransactionListResponse.newBuilder().setMore(id.length() < 3);
          page.addTransactionsBuilder().setId(id);
          return new Fault.Respond(page.build());
        });

    assertThat(get(client.admin().transactions().list()))
        .extracting("id")
        .containsExactly("a", "aa", "aaa");
  }
}
