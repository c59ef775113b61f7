package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The producer against brokers that reject, drop or delay requests and responses. */
class ProducerFaultTest extends ProducerFixture {

  private Producer<byte[], byte[]> singleBatches() {
    return client.producer(oneBatchPerRecord().build());
  }

  /**
   * Returns a producer with one batch per record and a short delivery timeout. It is already
   * connected and has its id, so that none of that counts against the timeout.
   */
  private Producer<byte[], byte[]> impatient(Duration deliveryTimeout) {
    cluster.createTopic("warm-up", 1);
    Producer<byte[], byte[]> producer =
        client.producer(oneBatchPerRecord().deliveryTimeout(deliveryTimeout).build());
    await().ignoreExceptions().untilAsserted(() -> get(producer.send(to("warm-up", 0, "a"))));
    return producer;
  }

  /** Connects to the leader only. No timeout can lead this producer to another broker. */
  private Producer<byte[], byte[]> patientAtBroker1() {
    Duration never = Duration.ofHours(1);
    client.close();
    client =
        MillraceClient.connect(
            ClientConfig.builder(cluster.broker(1).address())
                .requestTimeout(never)
                .metadataMaxAge(never)
                .build());
    return client.producer(oneBatchPerRecord().deliveryTimeout(never).build());
  }

  private void assertStoredInOrder(List<CompletableFuture<RecordMetadata>> sent, int count) {
    for (int i = 0; i < sent.size(); i++) {
      assertThat(get(sent.get(i)).offset()).isEqualTo(i);
    }
    assertThat(stored()).isEqualTo(numbers(0, count));
  }

  @ParameterizedTest
  @EnumSource(
      value = ErrorCode.class,
      names = {
        "THROTTLED",
        "NOT_READY",
        "NOT_LEADER",
        "REQUEST_TIMEOUT",
        "OUTCOME_UNKNOWN",
        "DISK_FULL",
        "PARTITION_FULL",
        "STORAGE_ERROR",
        "STALE_TERM",
        "SHUTTING_DOWN",
        "UNKNOWN_TOPIC",
        "UNKNOWN_PARTITION"
      })
  void retriableErrorsPreserveOrderAndSequence(ErrorCode code) {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> n % 3 == 0 ? Fault.rejectEach(code) : Fault.NONE);
    assertStoredInOrder(send(producer, 0, 20), 20);
  }

  @Test
  void retryAfterLostResponseIsDeduplicated() {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> n % 4 == 1 ? new Fault.Drop(true) : Fault.NONE);
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 0, 20);
    assertStoredInOrder(sent, 20);
    assertThat(sent.stream().map(CompletableFuture::join)).anyMatch(RecordMetadata::duplicate);
  }

  @Test
  void lostRequestsAreSentAgain() {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> n % 4 == 1 ? new Fault.Drop(false) : Fault.NONE);
    assertStoredInOrder(send(producer, 0, 20), 20);
  }

  /** The first batch of an unknown producer is throttled while four others are in flight. */
  @Test
  void throttledFirstBatchStaysFirst() {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> n == 0 ? Fault.rejectEach(ErrorCode.THROTTLED) : Fault.NONE);
    assertStoredInOrder(send(producer, 0, 10), 10);
  }

  @Test
  void atMostFiveBatchesOfAPartitionAreInFlight() {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> new Fault.Silence(false));
    send(producer, 0, 20);
    await().until(() -> cluster.seen(ApiKind.PRODUCE).size() == 5);
    await()
        .during(200, TimeUnit.MILLISECONDS)
        .until(() -> cluster.seen(ApiKind.PRODUCE).size() == 5);
  }

  @Test
  void honorsThrottleTime() {
    Producer<byte[], byte[]> producer = singleBatches();
    get(send(producer, 0, 1).get(0));
    onProduce(
        n ->
            n == 0
                ? new Fault.RejectEach(Errors.info(ErrorCode.THROTTLED, "slow down"), 400)
                : Fault.NONE);
    long start = System.nanoTime();
    get(send(producer, 1, 1).get(0));
    assertThat(System.nanoTime() - start).isGreaterThan(TimeUnit.MILLISECONDS.toNanos(390));
  }

  /** A batch with a delayed response must stay among the five that the broker remembers. */
  @Test
  void reorderedResponsesDoNotPushBatchOutOfWindow() {
    Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder()
                .linger(Duration.ZERO)
                .batchBytes(256)
                .requestTimeout(Duration.ofMillis(150))
                .build());
    get(send(producer, 0, 1).get(0));
    onProduce(n -> n == 0 ? new Fault.Delay(400, false) : Fault.NONE);
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 1, 20);
    sent.forEach(Records::get);
    assertThat(stored()).isEqualTo(numbers(0, 21));
    assertThat(sent.get(0).join().duplicate()).isTrue();
  }

  // Leader changes

  @Test
  void followsLeaderHints() {
    Producer<byte[], byte[]> producer = singleBatches();
    get(send(producer, 0, 1).get(0));
    int asked = cluster.seen(ApiKind.METADATA).size();
    cluster.moveLeader("t", 0, 3);
    get(send(producer, 1, 1).get(0));
    assertThat(cluster.seen(ApiKind.PRODUCE))
        .extracting(FakeCluster.Seen::broker)
        .containsExactly(1, 1, 3);
    assertThat(cluster.seen(ApiKind.METADATA)).hasSize(asked);
  }

  @Test
  void findsLeadersWithoutHints() {
    cluster.hints(false);
    Producer<byte[], byte[]> producer = singleBatches();
    get(send(producer, 0, 1).get(0));
    cluster.moveLeader("t", 0, 2);
    assertThat(get(send(producer, 1, 1).get(0)).term()).isEqualTo(2);
  }

  @Test
  void waitsForAnElectionWithoutLosingOrder() {
    Producer<byte[], byte[]> producer = singleBatches();
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>(send(producer, 0, 5));
    cluster.moveLeader("t", 0, 0);
    sent.addAll(send(producer, 5, 10));
    await().during(300, TimeUnit.MILLISECONDS).until(() -> !sent.get(14).isDone());
    cluster.moveLeader("t", 0, 2);
    assertStoredInOrder(sent, 15);
  }

  @Test
  void deadLeaderIsReplacedByTheNext() {
    Producer<byte[], byte[]> producer = singleBatches();
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>(send(producer, 0, 5));
    sent.forEach(Records::get);
    cluster.broker(1).stop();
    sent.addAll(send(producer, 5, 10));
    cluster.moveLeader("t", 0, 3);
    assertStoredInOrder(sent, 15);
  }

  /** A paused broker keeps its connections open but does not respond. */
  @Test
  void abandonsUnresponsiveLeaderAfterElection() {
    Producer<byte[], byte[]> producer = patientAtBroker1();
    get(send(producer, 0, 1).get(0));
    long askedBefore = metadataAskedOfBroker1();
    cluster.script(
        (broker, kind, request) -> broker.id() == 1 ? new Fault.Silence(true) : Fault.NONE);
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 1, 10);
    await().until(() -> cluster.seen(ApiKind.PRODUCE).size() > 4);
    cluster.moveLeader("t", 0, 2);
    sent.forEach(Records::get);
    assertThat(stored()).isEqualTo(numbers(0, 11));
    assertThat(metadataAskedOfBroker1())
        .as("metadata is requested from other brokers")
        .isEqualTo(askedBefore);
  }

  @Test
  void findsLeaderWhenBootstrapBrokerIsIsolated() {
    Producer<byte[], byte[]> producer = patientAtBroker1();
    get(send(producer, 0, 1).get(0));
    cluster.hints(false);
    cluster.isolate(1);
    cluster.moveLeader("t", 0, 2);
    send(producer, 1, 10).forEach(Records::get);
    assertThat(stored()).isEqualTo(numbers(0, 11));
  }

  private long metadataAskedOfBroker1() {
    return cluster.seen(ApiKind.METADATA).stream().filter(seen -> seen.broker() == 1).count();
  }

  // Permanent failures

  @Test
  void outcomeIsNotDoneWhenEveryAttemptWasRejected() {
    Producer<byte[], byte[]> producer = impatient(Duration.ofSeconds(1));
    onProduce(n -> Fault.rejectEach(ErrorCode.NOT_READY));
    // An attempt that is still in flight at the deadline rightly makes the outcome unknown.
    MillraceException failure =
        await()
            .until(
                () -> failure(send(producer, 0, 1).get(0)),
                error -> error.outcome() != Outcome.UNKNOWN && error.getMessage().contains("last"));

    assertThat(failure).isInstanceOf(DeliveryTimeoutException.class);
    assertThat(failure.code()).isEqualTo(ErrorCode.NOT_SENT_IN_TIME);
    assertThat(failure.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(failure.getMessage())
        .startsWith(
            "NOT_SENT_IN_TIME: no write accepted for t-0 within 1000 ms; 1 record not"
                + " stored; last error: ");
  }

  /** A permanent rejection leaves a sequence gap, so the next batch sets the resume flag. */
  @Test
  void resumesAfterRejectedBatch() {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> n == 2 ? Fault.rejectEach(ErrorCode.INVALID_BATCH) : Fault.NONE);
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 0, 10);
    for (int i = 0; i < 10; i++) {
      if (i == 2) {
        assertThat(failure(sent.get(i)).code()).isEqualTo(ErrorCode.INVALID_BATCH);
        assertThat(failure(sent.get(i)).outcome()).isEqualTo(Outcome.NOT_DONE);
      } else {
        get(sent.get(i));
      }
    }
    assertThat(stored())
        .containsExactly("000", "001", "003", "004", "005", "006", "007", "008", "009");
    assertThat(resumed()).containsExactly(3);
  }

  /** Base sequences of the batches that carried resume, each once; one record per batch. */
  private List<Integer> resumed() {
    List<Integer> sequences = new ArrayList<>();
    int index = 0;
    for (FakeCluster.Seen seen : cluster.seen(ApiKind.PRODUCE)) {
      for (ProduceBatch batch : ((ProduceRequest) seen.request()).getBatchesList()) {
        if (batch.getResume()) {
          sequences.add(cluster.sequences().get(index));
        }
        index++;
      }
    }
    return sequences.stream().distinct().toList();
  }

  @Test
  void forgottenProducerResumes() {
    Producer<byte[], byte[]> producer = singleBatches();
    send(producer, 0, 3).forEach(Records::get);
    cluster.forgetProducers("t", 0);
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 3, 10);
    sent.forEach(Records::get);
    assertThat(stored()).isEqualTo(numbers(0, 13));
    assertThat(resumed()).containsExactly(3);
  }

  /** An idle producer has expired. Had the lost attempt been stored, the broker would know it. */
  @Test
  void forgottenProducerResumesAlsoWhenTheFirstAttemptWasLost() {
    Producer<byte[], byte[]> producer = singleBatches();
    send(producer, 0, 3).forEach(Records::get);
    cluster.forgetProducers("t", 0);
    onProduce(n -> n == 0 ? new Fault.Drop(false) : Fault.NONE);
    send(producer, 3, 5).forEach(Records::get);
    assertThat(stored()).isEqualTo(numbers(0, 8));
  }

  @Test
  void fencedProducerTakesANewId() {
    Producer<byte[], byte[]> producer = singleBatches();
    get(send(producer, 0, 1).get(0));
    onProduce(n -> n == 0 ? Fault.rejectEach(ErrorCode.PRODUCER_FENCED) : Fault.NONE);
    assertThat(failure(send(producer, 1, 1).get(0)).code()).isEqualTo(ErrorCode.PRODUCER_FENCED);
    get(send(producer, 2, 1).get(0));
    assertThat(cluster.seen(ApiKind.INIT_PRODUCER_ID)).hasSize(2);
    assertThat(stored()).containsExactly("000", "002");
  }

  @Test
  void rejectionAfterLostAttemptHasUnknownOutcome() {
    Producer<byte[], byte[]> producer = singleBatches();
    get(send(producer, 0, 1).get(0));
    onProduce(
        n ->
            switch (n) {
              case 0 -> new Fault.Drop(false);
              case 1 -> Fault.rejectEach(ErrorCode.CORRUPT_BATCH);
              default -> Fault.NONE;
            });
    MillraceException failure = failure(send(producer, 1, 1).get(0));
    assertThat(failure.code()).isEqualTo(ErrorCode.CORRUPT_BATCH);
    assertThat(failure.outcome()).isEqualTo(Outcome.UNKNOWN);
    get(send(producer, 2, 1).get(0));
  }

  @Test
  void permanentRequestErrorFailsAllBatches() {
    Producer<byte[], byte[]> producer = singleBatches();
    onProduce(n -> n == 0 ? Fault.reject(ErrorCode.UNSUPPORTED_VERSION) : Fault.NONE);
    MillraceException failure = failure(send(producer, 0, 1).get(0));
    assertThat(failure.code()).isEqualTo(ErrorCode.UNSUPPORTED_VERSION);
    get(send(producer, 1, 1).get(0));
  }

  // Closing

  @Test
  @Timeout(55) // Below the longest possible linger time.
  void closeFlushes() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofSeconds(60)).build());
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 0, 10);
    producer.close();
    assertThat(sent).allMatch(CompletableFuture::isDone);
    assertStoredInOrder(sent, 10);
    producer.close();
  }

  @Test
  void closeWithTimeoutReportsOutcomes() {
    Producer<byte[], byte[]> producer = singleBatches();
    get(send(producer, 0, 1).get(0));
    onProduce(n -> new Fault.Silence(true));
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 1, 8);
    await().until(() -> cluster.seen(ApiKind.PRODUCE).size() == 6);
    producer.close(Duration.ofMillis(100));
    for (int i = 0; i < 8; i++) {
      MillraceException failure = failure(sent.get(i));
      assertThat(failure).isInstanceOf(ClientClosedException.class);
      assertThat(failure.code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
      assertThat(failure.outcome()).isEqualTo(i < 5 ? Outcome.UNKNOWN : Outcome.NOT_DONE);
    }
  }

  @Test
  void closeWhileTheTopicIsUnknownFailsAsNotDone() {
    cluster.brokersDown();
    Producer<byte[], byte[]> producer = singleBatches();
    List<CompletableFuture<RecordMetadata>> sent = send(producer, 0, 3);
    producer.close(Duration.ofMillis(50));
    sent.forEach(
        f -> {
          assertThat(failure(f)).isInstanceOf(ClientClosedException.class);
          assertThat(failure(f).outcome()).isEqualTo(Outcome.NOT_DONE);
        });
  }

  @Test
  void healthyPartitionsDoNotWaitForAStuckOne() {
    cluster.createTopic("two", 2);
    cluster.moveLeader("two", 1, 1);
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
    get(producer.send(to("two", 0, "a")));
    get(producer.send(to("two", 1, "a")));
    // Partition 1 is rejected a few times and then gets no response.
    cluster.script(
        (broker, kind, request) -> {
          if (request instanceof ProduceRequest produce
              && produce.getBatchesList().stream().anyMatch(b -> b.getPartition() == 1)) {
            return produce.getBatchesCount() == 1
                ? new Fault.Silence(false)
                : Fault.rejectEach(ErrorCode.NOT_READY);
          }
          return Fault.NONE;
        });
    CompletableFuture<RecordMetadata> stuck = producer.send(to("two", 1, "stuck"));
    for (int i = 0; i < 10; i++) {
      get(producer.send(to("two", 0, "b")));
    }
    assertThat(stuck).isNotDone();
  }

  /** Creates a topic whose partition 0 is on a broker that does not respond to records. */
  private Producer<byte[], byte[]> besideASilentBroker(ProducerConfig.Builder config) {
    cluster.createTopic("two", 2);
    cluster.moveLeader("two", 0, 1);
    cluster.moveLeader("two", 1, 2);
    Producer<byte[], byte[]> producer = client.producer(config.build());
    get(producer.send(to("two", 0, "a")));
    cluster.script(
        (broker, kind, request) ->
            broker.id() == 1 && kind == ApiKind.PRODUCE ? new Fault.Silence(false) : Fault.NONE);
    return producer;
  }

  @Test
  void stalledPartitionLeavesBufferSpaceToTheOthers() {
    var producer = besideASilentBroker(ProducerConfig.builder().bufferBytes(1 << 20));
    int accepted = 0;
    while (!producer.trySend(to("two", 0, "x".repeat(1_000))).isCompletedExceptionally()) {
      accepted++;
    }

    assertThat(accepted).isGreaterThan(400);
    get(producer.trySend(to("two", 1, "x".repeat(1_000))));
  }

  @Test
  void recordsWithoutAKeyAvoidAStalledPartition() {
    var producer = besideASilentBroker(ProducerConfig.builder().linger(Duration.ZERO));
    var inARow = new AtomicInteger();

    await()
        .pollInterval(Duration.ofMillis(1))
        .until(
            () -> {
              var ack = producer.send(ProducerRecord.of("two", new byte[1]));
              boolean acked = ack.copy().completeOnTimeout(null, 1, TimeUnit.SECONDS).get() != null;
              return inARow.updateAndGet(count -> acked ? count + 1 : 0) > 40;
            });
  }

  @Test
  void onlyPossiblyStoredBatchesAreMarkedAsRetries() {
    Producer<byte[], byte[]> producer = singleBatches();
    List<Fault> faults = List.of(Fault.rejectEach(ErrorCode.THROTTLED), new Fault.Drop(true));
    onProduce(n -> n < faults.size() ? faults.get(n) : Fault.NONE);
    long start = System.currentTimeMillis();
    get(send(producer, 0, 1).get(0));

    List<ProduceBatch> attempts =
        cluster.seen(ApiKind.PRODUCE).stream()
            .map(seen -> ((ProduceRequest) seen.request()).getBatches(0))
            .toList();
    assertThat(attempts).extracting(ProduceBatch::hasRetry).containsExactly(false, false, true);
    assertThat(attempts.get(2).getRetry().getCreatedMillis())
        .isBetween(start, System.currentTimeMillis());
    assertThat(attempts.get(2).getRetry().getAgeMillis()).isPositive();
  }
}
