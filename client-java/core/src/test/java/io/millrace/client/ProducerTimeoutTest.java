package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.fake.Fault;
import io.millrace.client.internal.util.ManualClock;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** What the delivery timeout reports, and how the producer continues after it. */
@Isolated
class ProducerTimeoutTest extends ProducerFixture {

  /** Only the manual clock reaches this timeout. */
  private static final Duration DELIVERY_TIMEOUT = Duration.ofMinutes(30);

  private Producer<byte[], byte[]> producer;

  @BeforeEach
  void createProducer() {
    producer = client.producer(oneBatchPerRecord().deliveryTimeout(DELIVERY_TIMEOUT).build());
  }

  /** Lets the delivery timeout pass once the brokers have received so many produce requests. */
  private void timeOutAfterRequests(int count) {
    await().until(() -> cluster.sequences().size() >= count);
    new ManualClock(cluster, client).advance(DELIVERY_TIMEOUT);
  }

  /** Holds back every request whose batch has a sequence from 1 to {@code last}. */
  private CompletableFuture<Void> holdSequencesUpTo(int last) {
    CompletableFuture<Void> release = new CompletableFuture<>();
    onProduce(
        n -> {
          List<Integer> sequences = cluster.sequences();
          int sequence = sequences.get(sequences.size() - 1);
          return sequence >= 1 && sequence <= last ? new Fault.Hold(release) : Fault.NONE;
        });
    return release;
  }

  /** Releases the held requests and waits until the broker has handled them. */
  private void deliverHeld(CompletableFuture<Void> release) {
    release.complete(null);
    CompletableFuture<Void> handled = new CompletableFuture<>();
    cluster.later(0, () -> handled.complete(null));
    get(handled);
  }

  @Test
  void timeoutReportsMissingLeader() {
    cluster.moveLeader("t", 0, 0);
    cluster.createTopic("other", 1);
    var sent = send(producer, 0, 1).get(0);
    await().until(() -> client.context().metadata().view().topic("t") != null);
    get(producer.send(to("other", 0, "a"))); // The sender has now looked for both leaders.
    timeOutAfterRequests(1);
    MillraceException failure = failure(sent);
    assertThat(failure.code()).isEqualTo(ErrorCode.NOT_SENT_IN_TIME);
    assertThat(failure.getMessage())
        .isEqualTo(
            "NOT_SENT_IN_TIME: no leader for t-0 within 1800000 ms; 1 record not stored; last"
                + " error: no leader is known for t-0");
  }

  @ParameterizedTest
  @EnumSource(
      value = ErrorCode.class,
      names = {"REQUEST_TIMEOUT", "OUTCOME_UNKNOWN"})
  void outcomeIsUnknownWhenAttemptMayHaveBeenApplied(ErrorCode code) {
    onProduce(n -> Fault.rejectEach(n == 0 ? code : ErrorCode.NOT_READY));
    var sent = send(producer, 0, 1).get(0);
    timeOutAfterRequests(2);
    MillraceException failure = failure(sent);
    assertThat(failure.code()).isEqualTo(ErrorCode.DELIVERY_TIMEOUT);
    assertThat(failure.outcome()).isEqualTo(Outcome.UNKNOWN);
  }

  @Test
  void silentBrokerEndsAsUnknownAtTheDeliveryTimeout() {
    onProduce(n -> new Fault.Silence(false));
    var sent = send(producer, 0, 1).get(0);
    timeOutAfterRequests(1);
    MillraceException failure = failure(sent);
    assertThat(failure.code()).isEqualTo(ErrorCode.DELIVERY_TIMEOUT);
  }

  /** The first batch times out and reaches the broker after its successors. */
  @Test
  void lateCopyOfTimedOutBatchIsNotStoredAfterLaterOnes() {
    get(send(producer, 0, 1).get(0));
    CompletableFuture<Void> release = holdSequencesUpTo(1);
    var sent = send(producer, 1, 1).get(0);
    timeOutAfterRequests(2);
    assertThat(failure(sent).outcome()).isEqualTo(Outcome.UNKNOWN);
    List<CompletableFuture<RecordMetadata>> later = send(producer, 2, 5);
    later.forEach(Records::get);
    deliverHeld(release);
    assertThat(stored()).containsExactly("000", "002", "003", "004", "005", "006");
  }

  @Test
  void unknownBatchThatWasStoredIsFollowedByTheNext() {
    get(send(producer, 0, 1).get(0));
    onProduce(n -> n == 0 ? new Fault.Silence(true) : Fault.NONE);
    var sent = send(producer, 1, 1).get(0);
    timeOutAfterRequests(2);
    assertThat(failure(sent).outcome()).isEqualTo(Outcome.UNKNOWN);
    send(producer, 2, 3).forEach(Records::get);
    assertThat(stored()).isEqualTo(numbers(0, 5));
  }

  /** Five in-flight batches time out. Later ones must still be stored once and in order. */
  @Test
  void severalUnknownBatchesDoNotDisturbLaterOnes() {
    get(send(producer, 0, 1).get(0));
    CompletableFuture<Void> release = holdSequencesUpTo(5);
    List<CompletableFuture<RecordMetadata>> unknown = send(producer, 1, 5);
    timeOutAfterRequests(6);
    unknown.forEach(f -> assertThat(failure(f).outcome()).isEqualTo(Outcome.UNKNOWN));
    List<CompletableFuture<RecordMetadata>> later = send(producer, 6, 8);
    later.forEach(Records::get);
    deliverHeld(release);
    List<String> expected = new ArrayList<>(List.of("000"));
    expected.addAll(numbers(6, 8));
    assertThat(stored()).isEqualTo(expected);
  }
}
