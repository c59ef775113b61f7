package io.millrace.broker.partition.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;

class ProducerTableTest {

  /** The table reads a batch only for a producer that was restored from a backup. */
  private static final ByteBuffer NO_CONTENT = ByteBuffer.allocate(0);

  private static final long PRODUCER = 7;
  private static final int BATCH = 10;

  private final ProducerTable<String> table = tableFor(100_000);
  private long nextOffset;

  private static BatchId batch(int firstSequence) {
    return batch(firstSequence, 0);
  }

  private static BatchId batch(int firstSequence, int epoch) {
    return new BatchId(
        PRODUCER, (short) epoch, firstSequence, Sequences.plus(firstSequence, BATCH - 1));
  }

  /** Checks and records a batch like the sequencer. The handle is its first sequence. */
  private Decision<String> send(BatchId id, boolean resume) {
    Decision<String> decision = table.decide(id, NO_CONTENT, resume, Long.MAX_VALUE);
    if (decision instanceof Decision.Accept<String>) {
      table.accepted(id, handle(id));
    } else if (decision instanceof Decision.Reject<String>) {
      table.rejected(id);
    }
    return decision;
  }

  private Decision<String> send(BatchId id) {
    return send(id, false);
  }

  /** The same object for the same batch: handles are compared by identity. */
  private static String handle(BatchId id) {
    return (id.epoch() + ":" + id.firstSequence()).intern();
  }

  private void apply(BatchId id, long logTime) {
    table.applied(id, nextOffset, 1, logTime);
    nextOffset += BATCH;
  }

  private void store(int... firstSequences) {
    for (int first : firstSequences) {
      assertAccepted(send(batch(first)));
      apply(batch(first), 0);
    }
  }

  private static void assertAccepted(Decision<String> decision) {
    assertThat(decision).isEqualTo(new Decision.Accept<String>());
  }

  private static void assertRejected(Decision<String> decision, ErrorCode code) {
    assertThat(decision).isInstanceOf(Decision.Reject.class);
    assertThat(((Decision.Reject<String>) decision).code()).isEqualTo(code);
  }

  @Nested
  class KnownProducer {

    @Test
    void acceptsPipelinedSequences() {
      assertAccepted(send(batch(0)));
      assertAccepted(send(batch(10)));
      assertAccepted(send(batch(20)));
      assertRejected(send(batch(40)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertAccepted(send(batch(30)));
    }

    @Test
    void deduplicatesTheLastFiveBatches() {
      store(0, 10, 20, 30, 40, 50);
      for (int first = 10; first <= 50; first += BATCH) {
        assertThat(send(batch(first))).isEqualTo(new Decision.Duplicate<String>(first, 1));
      }
    }

    @Test
    void batchBelowWindowHasUnknownOutcome() {
      store(0, 10, 20, 30, 40, 50);
      Decision<String> decision = send(batch(0));
      assertRejected(decision, ErrorCode.SEQUENCE_BELOW_WINDOW);
      assertThat(ErrorCode.SEQUENCE_BELOW_WINDOW.outcome()).isEqualTo(Outcome.UNKNOWN);
      assertAccepted(send(batch(60)));
    }

    @Test
    void batchBelowInFlightHasUnknownOutcome() {
      assertAccepted(send(batch(0)));
      assertAccepted(send(batch(10)));
      assertRejected(send(batch(5)), ErrorCode.SEQUENCE_BELOW_WINDOW);
      assertAccepted(send(batch(20)));
    }

    @Test
    void overlappingBatchIsNotADuplicate() {
      store(0, 10);
      assertRejected(
          table.decide(new BatchId(PRODUCER, (short) 0, 10, 14), NO_CONTENT, false, Long.MAX_VALUE),
          ErrorCode.SEQUENCE_BELOW_WINDOW);
      assertRejected(
          table.decide(new BatchId(PRODUCER, (short) 0, 10, 24), NO_CONTENT, false, Long.MAX_VALUE),
          ErrorCode.SEQUENCE_BELOW_WINDOW);
    }

    @Test
    void parksTheRetryOfABatchInFlight() {
      assertAccepted(send(batch(0)));
      assertAccepted(send(batch(10)));
      assertThat(send(batch(0))).isEqualTo(new Decision.DuplicatePending<>(handle(batch(0))));
      assertThat(send(batch(10), true))
          .isEqualTo(new Decision.DuplicatePending<>(handle(batch(10))));
    }

    @Test
    void wrapsToSequenceZero() {
      int last = Integer.MAX_VALUE - BATCH + 1;
      assertAccepted(send(batch(last), true));
      apply(batch(last), 0);
      assertAccepted(send(batch(0)));
      assertAccepted(send(batch(10)));
      assertThat(send(batch(last))).isEqualTo(new Decision.Duplicate<String>(0, 1));
    }

    @Test
    void wrapsInsideABatch() {
      int first = Integer.MAX_VALUE - 4;
      assertAccepted(send(batch(first), true));
      assertThat(batch(first).lastSequence()).isEqualTo(4);
      assertAccepted(send(batch(5)));
    }

    @Test
    void resumeSkipsOnlyForward() {
      store(0, 10);
      assertRejected(send(batch(50)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertAccepted(send(batch(50), true));
      assertAccepted(send(batch(60)));
      assertRejected(send(batch(20), true), ErrorCode.SEQUENCE_BELOW_WINDOW);
    }
  }

  @Nested
  class UnknownProducer {

    @Test
    void startsAtZeroOrResumes() {
      assertRejected(send(batch(10)), ErrorCode.UNKNOWN_PRODUCER);
      assertAccepted(send(batch(0)));
      table.clearPending();
      assertAccepted(send(batch(70), true));
      assertAccepted(send(batch(80)));
    }

    @Test
    void rejectedFirstBatchBlocksLaterOnes() {
      BatchId first = batch(30);
      assertAccepted(table.decide(first, NO_CONTENT, true, Long.MAX_VALUE));
      table.rejected(first); // throttled
      assertRejected(send(batch(40)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertRejected(send(batch(50)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertAccepted(send(first, true));
      assertAccepted(send(batch(40)));
    }

    @Test
    void blockingSurvivesWraparound() {
      BatchId first = batch(Integer.MAX_VALUE - BATCH + 1);
      table.rejected(first);
      assertRejected(send(batch(0)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertAccepted(send(first, true));
      assertAccepted(send(batch(0)));
    }

    @Test
    void acceptsSequenceZeroAfterRejectingLaterOne() {
      assertRejected(send(batch(10)), ErrorCode.UNKNOWN_PRODUCER);
      assertAccepted(send(batch(0)));
      assertAccepted(send(batch(10)));
    }

    @Test
    void isThrottledWhenTableIsFull() {
      ProducerTable<String> small = tableFor(1);
      small.applied(new BatchId(1, (short) 0, 0, 0), 0, 1, 0);
      assertRejected(
          small.decide(new BatchId(2, (short) 0, 0, 0), NO_CONTENT, false, Long.MAX_VALUE),
          ErrorCode.THROTTLED);
      assertAccepted(
          small.decide(new BatchId(1, (short) 0, 1, 1), NO_CONTENT, false, Long.MAX_VALUE));
      assertAccepted(
          small.decide(new BatchId(1, (short) 1, 0, 0), NO_CONTENT, false, Long.MAX_VALUE));
    }

    @Test
    void limitsBlockedProducers() {
      for (long producer = 0; producer < 2L * PendingProducers.MAX_IDLE_PRODUCERS; producer++) {
        BatchId id = new BatchId(producer, (short) 0, 5, 5);
        assertRejected(
            table.decide(id, NO_CONTENT, false, Long.MAX_VALUE), ErrorCode.UNKNOWN_PRODUCER);
        table.rejected(id);
      }
      assertThat(table.pendingCount()).isEqualTo(PendingProducers.MAX_IDLE_PRODUCERS);
    }
  }

  @Nested
  class Epochs {

    @Test
    void anOlderEpochIsFenced() {
      store(0);
      assertAccepted(send(batch(0, 1)));
      assertRejected(send(batch(10, 0)), ErrorCode.PRODUCER_FENCED);
      apply(batch(0, 1), 0);
      assertRejected(send(batch(10, 0)), ErrorCode.PRODUCER_FENCED);
      assertAccepted(send(batch(10, 1)));
    }

    @Test
    void aNewEpochStartsAtZero() {
      store(0, 10);
      assertRejected(send(batch(20, 1)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertAccepted(send(batch(0, 1)));
    }

    @Test
    void fencedBatchDoesNotBlockProducer() {
      store(0);
      assertAccepted(send(batch(0, 1)));
      assertRejected(send(batch(10, 0)), ErrorCode.PRODUCER_FENCED);
      assertAccepted(send(batch(10, 1)));
    }
  }

  @Nested
  class Failures {

    @Test
    void failedBatchMustBeRetriedFirst() {
      store(0);
      assertAccepted(send(batch(10)));
      table.failed(batch(10), handle(batch(10)), true);
      assertRejected(send(batch(20)), ErrorCode.OUT_OF_ORDER_SEQUENCE);
      assertAccepted(send(batch(10)));
      assertAccepted(send(batch(20)));
    }

    @Test
    void drainsInFlightBatchesAfterFailure() {
      store(0);
      assertAccepted(send(batch(10)));
      assertAccepted(send(batch(20)));
      table.failed(batch(10), handle(batch(10)), true);
      assertRejected(send(batch(10)), ErrorCode.NOT_READY);
      assertRejected(send(batch(30)), ErrorCode.NOT_READY);
      table.failed(batch(20), handle(batch(20)), true);
      assertAccepted(send(batch(10)));
      assertAccepted(send(batch(20)));
    }

    @Test
    void aBatchOfUnknownOutcomeStaysInFlight() {
      store(0);
      assertAccepted(send(batch(10)));
      table.failed(batch(10), handle(batch(10)), false);
      assertThat(send(batch(10))).isEqualTo(new Decision.DuplicatePending<>(handle(batch(10))));
      assertRejected(send(batch(20)), ErrorCode.NOT_READY);
      assertThat(table.applied(batch(10), 10, 1, 0)).isEqualTo(handle(batch(10)));
      assertThat(send(batch(10))).isEqualTo(new Decision.Duplicate<String>(10, 1));
      assertAccepted(send(batch(20)));
    }

    @Test
    void gapInLogDoesNotBlockProducer() {
      store(0);
      assertAccepted(send(batch(10)));
      assertAccepted(send(batch(20)));
      table.failed(batch(10), handle(batch(10)), true);
      apply(batch(20), 0); // Raft should never accept the later batch, but it must not block.
      assertRejected(send(batch(10)), ErrorCode.SEQUENCE_BELOW_WINDOW);
      assertAccepted(send(batch(30)));
    }

    @Test
    void drainsAfterAbortedTransfer() {
      store(0);
      assertAccepted(send(batch(10)));
      table.resumed();
      assertRejected(send(batch(20)), ErrorCode.NOT_READY);
      apply(batch(10), 0);
      assertAccepted(send(batch(20)));
    }

    @Test
    void clearReturnsInFlightHandles() {
      store(0);
      assertAccepted(send(batch(10)));
      assertAccepted(send(batch(20)));
      assertThat(table.clearPending()).containsExactly(handle(batch(10)), handle(batch(20)));
      assertThat(table.pendingCount()).isZero();
      assertAccepted(send(batch(10)));
    }

    @Test
    void aLateFailureOfAClearedBatchChangesNothing() {
      assertAccepted(send(batch(0)));
      table.clearPending();
      assertAccepted(send(batch(0)));
      table.failed(batch(0), "another handle", true);
      assertAccepted(send(batch(10)));
    }
  }

  @Nested
  class Expiry {

    @Test
    void expiresByLogTime() {
      assertAccepted(send(batch(0)));
      apply(batch(0), 1_000);
      table.applied(new BatchId(8, (short) 0, 0, 0), 10, 1, 2_000);
      assertThat(table.oldestLogTime()).isEqualTo(1_000);
      assertThat(table.expire(1_000)).isZero();
      assertThat(table.expire(1_001)).isEqualTo(1);
      assertThat(table.toImage().size()).isEqualTo(1);
      assertThat(table.oldestLogTime()).isEqualTo(2_000);
    }

    @Test
    void aNewerBatchKeepsAProducer() {
      assertAccepted(send(batch(0)));
      apply(batch(0), 1_000);
      table.applied(new BatchId(8, (short) 0, 0, 0), 10, 1, 1_500);
      assertAccepted(send(batch(10)));
      apply(batch(10), 2_000);
      assertThat(table.expire(2_000)).isEqualTo(1);
      assertThat(send(batch(0))).isInstanceOf(Decision.Duplicate.class);
    }

    @Test
    void sequenceCheckDoesNotDelayExpiry() {
      apply(batch(0), 1_000);
      table.applied(new BatchId(8, (short) 0, 0, 0), 10, 1, 1_500);
      send(batch(0));
      assertThat(table.expire(1_200)).isEqualTo(1);
      assertRejected(send(batch(10)), ErrorCode.UNKNOWN_PRODUCER);
    }
  }

  @Test
  void imageIsDeterministicAndOmitsPendingState() {
    apply(batch(0), 5);
    table.applied(new BatchId(3, (short) 2, 40, 44), 10, 6, 5);
    assertAccepted(send(batch(10))); // In flight, so not in the image.

    ProducerTable<String> other = tableFor(100_000);
    other.applied(new BatchId(3, (short) 2, 40, 44), 10, 6, 5);
    other.applied(batch(0), 0, 1, 5);
    assertThat(other.toImage()).isEqualTo(table.toImage());

    ProducerTable<String> restored = tableFor(100_000);
    restored.restore(table.toImage(), 0);
    assertThat(restored.toImage()).isEqualTo(table.toImage());
    assertThat(restored.decide(batch(0), NO_CONTENT, false, Long.MAX_VALUE))
        .isEqualTo(new Decision.Duplicate<String>(0, 1));
    assertThat(
            restored.decide(new BatchId(3, (short) 2, 40, 44), NO_CONTENT, false, Long.MAX_VALUE))
        .isEqualTo(new Decision.Duplicate<String>(10, 6));
    assertAccepted(restored.decide(batch(10), NO_CONTENT, false, Long.MAX_VALUE));
  }

  private static ProducerTable<String> tableFor(int producers) {
    var quota = new Quota(Limit.PRODUCER_MEMORY, producers * ProducerTable.PRODUCER_BYTES);
    return new ProducerTable<>(new ProducerMemory(quota, ProducerOwners.TOPICS, Quota.ANONYMOUS));
  }
}
