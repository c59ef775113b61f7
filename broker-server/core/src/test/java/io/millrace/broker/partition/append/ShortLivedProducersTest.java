package io.millrace.broker.partition.append;

import static io.millrace.broker.partition.append.SequencerFixture.code;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Batches;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ShortLivedProducersTest {

  private static final long HOUR = 3_600_000;
  private static final long DAY = 24 * HOUR;
  private static final long LIVE_PRODUCER = 1;

  /** Two producers per second against a limit of 100,000, with both scaled down by this factor. */
  private static final int SCALE = 100;

  private static final int MAX_PRODUCERS = 100_000 / SCALE;

  private final SequencerFixture fixture =
      new SequencerFixture(new PartitionSettings(1 << 20, 4096, 16, DAY, 0), 4096, MAX_PRODUCERS);
  private long nextProducer = 100;

  @BeforeEach
  void lead() {
    fixture.raft.lead(1);
  }

  private CompletableFuture<AppendResult> append(
      long producer, int sequence, boolean resume, AppendOptions.Retry retry) {
    CompletableFuture<AppendResult> result = new CompletableFuture<>();
    ByteBuffer batch = Batches.of(new BatchId(producer, (short) 0, sequence, sequence), 10);
    fixture.sequencer.append(batch, new AppendOptions(0, resume, retry, 0), result::complete);
    fixture.raft.commitAll();
    return result;
  }

  private void runShortLivedProducers(long durationMillis) {
    long end = fixture.clock.millis + durationMillis;
    while (fixture.clock.millis < end) {
      fixture.clock.millis += 500 * SCALE;
      assertThat(code(append(nextProducer++, 0, false, null))).isEqualTo(ErrorCode.NONE);
    }
  }

  private AppendOptions.Retry retryAfter(long ageMillis) {
    return new AppendOptions.Retry(ageMillis, fixture.clock.millis - ageMillis);
  }

  @Test
  void acceptsNewProducersIndefinitelyAndDeduplicatesLiveOnes() {
    for (int sequence = 0; sequence < 100; sequence++) {
      append(LIVE_PRODUCER, sequence, false, null);
      runShortLivedProducers(HOUR * 3 / 4);
      assertThat(
              append(LIVE_PRODUCER, sequence, false, retryAfter(HOUR * 3 / 4)).join().duplicate())
          .isTrue();
    }
    assertThat(nextProducer).isGreaterThan(5 * MAX_PRODUCERS);
  }

  @Test
  void keepsProducersForADayWhileTheTableIsSmall() {
    append(LIVE_PRODUCER, 0, false, null);
    fixture.clock.millis += 20 * HOUR;
    runShortLivedProducers(HOUR);
    assertThat(append(LIVE_PRODUCER, 0, false, retryAfter(21 * HOUR)).join().duplicate()).isTrue();
  }

  @ParameterizedTest
  @CsvSource({"8, 8, false", "8, 8, true", "0, 8, false", "8, 0, false"})
  void retryAfterExpiryHasUnknownOutcome(int monotonicHours, int wallClockHours, boolean resume) {
    append(LIVE_PRODUCER, 0, false, null);
    runShortLivedProducers(8 * HOUR);
    fixture.state.restore(fixture.state.toImage(type -> ByteString.EMPTY));
    int stored = fixture.stored().size();

    var retry =
        new AppendOptions.Retry(
            monotonicHours * HOUR, fixture.clock.millis - wallClockHours * HOUR);
    assertThat(code(append(LIVE_PRODUCER, 0, resume, retry)).outcome()).isEqualTo(Outcome.UNKNOWN);
    assertThat(fixture.stored()).hasSize(stored);

    assertThat(code(append(LIVE_PRODUCER, 1, true, null))).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void acceptsRecentRetryOfALostFirstBatch() {
    runShortLivedProducers(8 * HOUR);
    assertThat(code(append(LIVE_PRODUCER, 0, false, retryAfter(HOUR / 2))))
        .isEqualTo(ErrorCode.NONE);
  }

  private void fillTheQuota() {
    while (code(append(nextProducer++, 0, false, null)) == ErrorCode.NONE) {}
    assertThat(fixture.producerMemory.total().available()).isZero();
  }

  @Test
  void partitionWithoutTrafficGivesUpItsIdleProducers() {
    fillTheQuota();
    fixture.clock.millis += HOUR + 1000;

    fixture.sequencer.reclaimProducerMemory();
    fixture.raft.commitAll();

    assertThat(fixture.producerMemory.total().used()).isZero();
  }

  @Test
  void administratorRemovesAFloodAndKeepsTheLiveProducer() {
    append(LIVE_PRODUCER, 0, false, null);
    fillTheQuota();
    fixture.clock.millis += 60_000;
    assertThat(code(append(LIVE_PRODUCER, 1, false, null))).isEqualTo(ErrorCode.NONE);

    fixture.sequencer.expireProducers(30_000, status -> assertThat(status).isEqualTo(Status.OK));
    fixture.raft.commitAll();

    assertThat(fixture.state.producers().toImage().size()).isEqualTo(1);
    assertThat(append(LIVE_PRODUCER, 1, false, null).join().duplicate()).isTrue();
    assertThat(code(append(nextProducer++, 0, false, null))).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void rejectedBatchesCannotExceedOrKeepTheQuota() {
    for (int i = 0; i < 2 * MAX_PRODUCERS; i++) {
      append(nextProducer++, 5, false, null);
    }
    assertThat(fixture.producerMemory.total().available()).isZero();

    fixture.sequencer.reclaimProducerMemory();

    assertThat(fixture.producerMemory.total().used()).isZero();
  }

  @Test
  void producersInFlightCountAndAStoppedReplicaReleasesThem() {
    var small = new SequencerFixture(SequencerFixture.SETTINGS, 4096, 2);
    small.raft.lead(1);
    small.send(SequencerFixture.batch(1, 0, 1));
    small.send(SequencerFixture.batch(2, 0, 1));

    assertThat(code(small.send(SequencerFixture.batch(3, 0, 1)))).isEqualTo(ErrorCode.THROTTLED);

    small.raft.commitAll();
    small.sequencer.stop(new Failure(ErrorCode.SHUTTING_DOWN, "stopped"));
    assertThat(small.producerMemory.total().used()).isZero();
  }
}
