package io.millrace.broker.partition.append;

import static io.millrace.broker.partition.append.SequencerFixture.batch;
import static io.millrace.broker.partition.append.SequencerFixture.code;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Batches;
import io.millrace.broker.partition.FakeRaft;
import io.millrace.broker.partition.TestClock;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.message.LogStartEntry;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.time.ClockFile;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class SequencerTest {

  private static final long PRODUCER = 42;

  private SequencerFixture fixture = new SequencerFixture();

  @AfterEach
  void nothingLeaks() {
    fixture.sequencer.stop(new Failure(ErrorCode.SHUTTING_DOWN, "test ends"));
    assertThat(fixture.budget.used()).isZero();
    assertThat(fixture.sequencer.inFlightEntries()).isZero();
    assertThat(fixture.faults).isEmpty();
  }

  private CompletableFuture<AppendResult> send(BatchId id) {
    return fixture.send(id);
  }

  @Test
  void acknowledgesWithOffsetAndTermWhenApplied() {
    fixture.raft.lead(5);
    CompletableFuture<AppendResult> first = send(batch(PRODUCER, 0, 3));
    CompletableFuture<AppendResult> second = fixture.send(Batches.plain(2, 10));
    assertThat(first).isNotDone();
    fixture.raft.commit(2); // TIME and the first batch
    assertThat(second).isNotDone();
    fixture.raft.commitAll();
    assertThat(first.join()).isEqualTo(AppendResult.ack(0, 5, false));
    assertThat(second.join().baseOffset()).isEqualTo(3);
    assertThat(fixture.metrics.commitLatency.count()).isEqualTo(2);
  }

  @Test
  void acknowledgesInLogOrder() {
    fixture.raft.lead(1);
    List<Long> offsets = new ArrayList<>();
    for (int i = 0; i < 5; i++) {
      send(batch(PRODUCER, i * 2, 2)).thenAccept(r -> offsets.add(r.baseOffset()));
    }
    fixture.raft.commitAll();
    assertThat(offsets).containsExactly(0L, 2L, 4L, 6L, 8L);
  }

  @Test
  void aRetryOfAStoredBatchGetsItsOffsetAndTerm() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 2));
    fixture.raft.commitAll();
    fixture.raft.stepDown(2, 0);
    fixture.raft.lead(4);
    CompletableFuture<AppendResult> retry = send(batch(PRODUCER, 0, 2));
    assertThat(retry.join().baseOffset()).isZero();
    assertThat(retry.join().term()).isEqualTo(1);
    assertThat(retry.join().duplicate()).isTrue();
    assertThat(fixture.stored()).hasSize(1);
    assertThat(fixture.metrics.duplicates.count()).isEqualTo(1);
  }

  @Test
  void aRetryOfABatchInFlightGetsTheSameOutcome() {
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> first = send(batch(PRODUCER, 0, 2));
    CompletableFuture<AppendResult> retry = send(batch(PRODUCER, 0, 2));
    assertThat(retry).isNotDone();
    fixture.raft.commitAll();
    assertThat(first.join().duplicate()).isFalse();
    assertThat(retry.join().duplicate()).isTrue();
    assertThat(retry.join().baseOffset()).isZero();
    assertThat(fixture.stored()).hasSize(1);
  }

  @Test
  void parkedRetriesAreBounded() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 2));
    List<CompletableFuture<AppendResult>> retries = new ArrayList<>();
    for (int i = 0; i <= Proposal.OfRecords.MAX_PARKED; i++) {
      retries.add(send(batch(PRODUCER, 0, 2)));
    }
    assertThat(code(retries.get(Proposal.OfRecords.MAX_PARKED)))
        .isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    fixture.raft.commitAll();
    assertThat(retries.subList(0, Proposal.OfRecords.MAX_PARKED))
        .allSatisfy(retry -> assertThat(code(retry)).isEqualTo(ErrorCode.NONE));
  }

  @Test
  void throwingCallbackDoesNotAffectOthers() {
    fixture.raft.lead(1);
    ByteBuffer bad = Batches.of(batch(PRODUCER, 0, 2), 10);
    fixture.sequencer.append(
        bad,
        AppendOptions.NONE,
        r -> {
          throw new IllegalStateException("thrown by the test's receiver");
        });
    CompletableFuture<AppendResult> next = send(batch(PRODUCER, 2, 2));
    fixture.raft.commitAll();
    assertThat(next.join().baseOffset()).isEqualTo(2);
  }

  @Test
  void acceptsRecordOfMaximumSize() {
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> sent = fixture.send(Batches.plain(1, 1024 * 1024));
    fixture.raft.commitAll();
    assertThat(code(sent)).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void rejectsInvalidBatches() {
    fixture.raft.lead(1);
    ByteBuffer flipped = Batches.of(batch(PRODUCER, 0, 2), 10);
    flipped.put(70, (byte) (flipped.get(70) ^ 1));
    assertThat(code(fixture.send(flipped))).isEqualTo(ErrorCode.CORRUPT_BATCH);
    ByteBuffer magic1 = Batches.of(batch(PRODUCER, 0, 2), 10);
    magic1.put(BatchHeader.MAGIC_OFFSET, (byte) 1);
    assertThat(code(fixture.send(magic1))).isEqualTo(ErrorCode.UNSUPPORTED_MAGIC);
    assertThat(code(fixture.send(ControlBatch.encode((short) 1007, new byte[3]))))
        .isEqualTo(ErrorCode.INVALID_BATCH);
    assertThat(code(fixture.send(Batches.plain(1, 1024 * 1024 + 128))))
        .isEqualTo(ErrorCode.RECORD_TOO_LARGE);
    assertThat(fixture.raft.proposals()).isZero();
    assertThat(fixture.metrics.produceErrors(ErrorCode.CORRUPT_BATCH).count()).isEqualTo(1);
  }

  @Test
  void rejectsEveryKindOfEntryThatCannotBeReplicated() {
    fixture.raft.lead(1);
    ByteBuffer entry = Batches.plain(1, Sequencer.MAX_ENTRY_BYTES);
    List<Status> results = new ArrayList<>();
    fixture.sequencer.appendValid(
        entry, AppendOptions.NONE, result -> results.add(result.status()));
    fixture.sequencer.appendControl(entry, results::add);
    fixture.sequencer.appendWithTime(entry, results::add);
    fixture.sequencer.appendInTerm(entry, 1, results::add);
    assertThat(results)
        .hasSize(4)
        .allMatch(each -> ((Failure) each).code() == ErrorCode.RECORD_TOO_LARGE);
    assertThat(fixture.raft.proposals()).isZero();
    assertThat(fixture.budget.used()).isZero();
  }

  @Test
  void followerRedirectsAndNewLeaderIsNotReady() {
    fixture.raft.lead(1);
    fixture.raft.stepDown(3, 0);
    CompletableFuture<AppendResult> atFollower = send(batch(PRODUCER, 0, 1));
    assertThat(code(atFollower)).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(((Failure) atFollower.join().status()).leaderId()).isEqualTo(3);
    assertThat(((Failure) atFollower.join().status()).leaderTerm()).isEqualTo(2);
    fixture.raft.elect(4);
    assertThat(code(send(batch(PRODUCER, 0, 1)))).isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.lead(4);
    assertThat(send(batch(PRODUCER, 0, 1))).isNotDone();
  }

  @Test
  void staleTermRejectsBatchAndItsSuccessors() {
    fixture.raft.lead(5);
    ByteBuffer batch = Batches.of(batch(PRODUCER, 0, 1), 10);
    assertThat(code(fixture.send(batch, 4, false))).isEqualTo(ErrorCode.STALE_TERM);
    assertThat(code(send(batch(PRODUCER, 1, 1)))).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    assertThat(fixture.send(batch, 5, false)).isNotDone();
  }

  @Test
  void retryResolvesUnknownOutcomeAfterStepDown() {
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> survives = send(batch(PRODUCER, 0, 1));
    CompletableFuture<AppendResult> isLost = send(batch(PRODUCER, 1, 1));
    fixture.raft.stepDown(2, 2); // TIME and the first
    assertThat(code(survives)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(code(isLost)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(ErrorCode.OUTCOME_UNKNOWN.outcome()).isEqualTo(Outcome.UNKNOWN);
    fixture.raft.lead(3);
    assertThat(send(batch(PRODUCER, 0, 1)).join().duplicate()).isTrue();
    CompletableFuture<AppendResult> again = send(batch(PRODUCER, 1, 1));
    fixture.raft.commitAll();
    assertThat(again.join().baseOffset()).isEqualTo(1);
    assertThat(again.join().duplicate()).isFalse();
    assertThat(fixture.metrics.produceErrors(ErrorCode.OUTCOME_UNKNOWN).count()).isEqualTo(2);
  }

  @Test
  void aProposalThatCertainlyFailedIsNotDone() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    fixture.raft.mode = FakeRaft.Mode.REJECT_NOW;
    CompletableFuture<AppendResult> rejected = send(batch(PRODUCER, 1, 1));
    assertThat(code(rejected)).isEqualTo(ErrorCode.NOT_READY);
    assertThat(ErrorCode.NOT_READY.outcome()).isEqualTo(Outcome.NOT_DONE);
    fixture.raft.mode = FakeRaft.Mode.ACCEPT;
    assertThat(code(send(batch(PRODUCER, 2, 1)))).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    assertThat(send(batch(PRODUCER, 1, 1))).isNotDone();
  }

  @Test
  void lateCommitAcknowledgesWaitingRetry() {
    fixture.raft.lead(1);
    fixture.raft.mode = FakeRaft.Mode.REJECT_NOW;
    fixture.raft.rejectionIsCertain = false;
    BatchId id = batch(PRODUCER, 0, 1);
    assertThat(code(send(id))).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    fixture.raft.mode = FakeRaft.Mode.ACCEPT;
    CompletableFuture<AppendResult> retry = send(id);
    assertThat(retry).isNotDone();
    assertThat(code(send(batch(PRODUCER, 1, 1)))).isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.commitForeign(Batches.of(id, 10));
    assertThat(retry.join().duplicate()).isTrue();
    assertThat(send(batch(PRODUCER, 1, 1))).isNotDone();
  }

  @Test
  void endOfTermFailsWaitingRetry() {
    fixture.raft.lead(1);
    fixture.raft.mode = FakeRaft.Mode.REJECT_NOW;
    fixture.raft.rejectionIsCertain = false;
    send(batch(PRODUCER, 0, 1));
    CompletableFuture<AppendResult> retry = send(batch(PRODUCER, 0, 1));
    assertThat(retry).isNotDone();
    fixture.raft.mode = FakeRaft.Mode.ACCEPT;
    fixture.raft.stepDown(2, 0);
    assertThat(code(retry)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    fixture.raft.lead(3);
    assertThat(send(batch(PRODUCER, 0, 1))).isNotDone();
  }

  @Test
  void ignoresLateAndRepeatedFailures() {
    fixture.raft.lead(1);
    fixture.raft.mode = FakeRaft.Mode.REJECT_LATER;
    CompletableFuture<AppendResult> result = send(batch(PRODUCER, 0, 1));
    assertThat(result).isNotDone();
    fixture.raft.mode = FakeRaft.Mode.ACCEPT;
    fixture.raft.stepDown(2, 0);
    fixture.raft.lead(3); // The new term fails the proposals that Raft left open.
    assertThat(code(result)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    CompletableFuture<AppendResult> again = send(batch(PRODUCER, 0, 1));
    fixture.raft.tellRejected();
    assertThat(again).isNotDone();
    fixture.raft.commitAll();
    assertThat(again.join().baseOffset()).isZero();
  }

  @Test
  void exceptionFromProposeIsFatalWithUnknownOutcome() {
    fixture.raft.lead(1);
    fixture.raft.mode = FakeRaft.Mode.THROW;
    assertThat(code(send(batch(PRODUCER, 0, 1)))).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(fixture.faults).hasSize(1);
    fixture.faults.clear();
  }

  @Test
  void stopFailsAllRequests() {
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> inFlight = send(batch(PRODUCER, 0, 1));
    CompletableFuture<AppendResult> parked = send(batch(PRODUCER, 0, 1));
    fixture.sequencer.stop(new Failure(ErrorCode.SHUTTING_DOWN, "stopping"));
    assertThat(code(inFlight)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(code(parked)).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(code(send(batch(PRODUCER, 1, 1)))).isEqualTo(ErrorCode.SHUTTING_DOWN);
    fixture.raft.lead(2);
    assertThat(code(send(batch(PRODUCER, 1, 1)))).isEqualTo(ErrorCode.SHUTTING_DOWN);
    fixture.raft.commitAll(); // Must not complete a second time.
  }

  @Test
  void throttlesAtPendingLimitAndRecovers() {
    fixture.raft.lead(1);
    ByteBuffer large = Batches.of(batch(PRODUCER, 0, 1), 4000);
    assertThat(fixture.send(large)).isNotDone();
    ByteBuffer second = Batches.of(batch(PRODUCER, 1, 1), 200);
    CompletableFuture<AppendResult> throttled = fixture.send(second);
    assertThat(code(throttled)).isEqualTo(ErrorCode.THROTTLED);
    assertThat(throttled.join().status().toInfo().getText()).contains("4070 of 4096 bytes");
    assertThat(code(send(batch(PRODUCER, 2, 1)))).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    fixture.raft.commitAll();
    assertThat(code(send(batch(PRODUCER, 2, 1)))).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    assertThat(fixture.send(second)).isNotDone();
    assertThat(fixture.metrics.produceErrors(ErrorCode.THROTTLED).count()).isEqualTo(1);
  }

  @Test
  void entriesInFlightAreBounded() {
    fixture.raft.lead(1);
    int taken = 0;
    while (!fixture.send(Batches.plain(1, 1)).isDone()) {
      taken++;
    }
    assertThat(fixture.raft.inFlight())
        .isEqualTo(taken + 1)
        .isLessThanOrEqualTo(SequencerFixture.SETTINGS.maxPendingEntries());
  }

  @Test
  void aBatchLargerThanAllBudgetsPassesAlone() {
    fixture = new SequencerFixture(new PartitionSettings(1 << 20, 100, 16, 1000, 0), 100);
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> alone = fixture.send(Batches.plain(1, 10_000));
    assertThat(alone).isNotDone();
    assertThat(code(fixture.send(Batches.plain(1, 1)))).isEqualTo(ErrorCode.THROTTLED);
    fixture.raft.commitAll();
    assertThat(code(alone)).isEqualTo(ErrorCode.NONE);
    assertThat(fixture.send(Batches.plain(1, 1))).isNotDone();
  }

  @Test
  void fullPartitionRejectsRecordsButAllowsDeletion() {
    fixture.raft.lead(1);
    ByteBuffer batch = Batches.plain(1, 100);
    int size = batch.remaining();
    fixture.heldBytes = 5000;
    fixture.sequencer.setMaxPartitionBytes(5000 + 2L * size);
    assertThat(fixture.send(batch)).isNotDone();
    assertThat(fixture.send(Batches.plain(1, 100))).as("to the last byte").isNotDone();
    CompletableFuture<AppendResult> rejected = fixture.send(Batches.plain(1, 100));
    assertThat(code(rejected)).isEqualTo(ErrorCode.PARTITION_FULL);
    assertThat(ErrorCode.PARTITION_FULL.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(rejected.join().status().toInfo().getText())
        .contains("holds " + (5000 + 2 * size) + " bytes")
        .contains("exceed its limit of " + (5000 + 2 * size));
    fixture.raft.commitAll();
    fixture.heldBytes = 5000 + 2L * size;
    assertThat(code(fixture.send(Batches.plain(1, 100)))).isEqualTo(ErrorCode.PARTITION_FULL);

    CompletableFuture<Status> moved = new CompletableFuture<>();
    fixture.sequencer.appendWithTime(logStart(1), moved::complete);
    fixture.raft.commitAll();
    assertThat(moved.join()).as("deleting records still works").isEqualTo(Status.OK);
    fixture.heldBytes = 0;
    assertThat(fixture.send(Batches.plain(1, 100))).as("accepted again").isNotDone();
    fixture.sequencer.setMaxPartitionBytes(0);
    fixture.heldBytes = Long.MAX_VALUE / 2;
    assertThat(fixture.send(Batches.plain(1, 100))).as("without a limit").isNotDone();
  }

  /** An entry that no majority can store would block all later entries. */
  @Test
  void fullDisksOnMajorityRejectRecordsButAllowDeletion() {
    fixture.raft.lead(1);
    fixture.raft.lowOnSpace = List.of(2, 3);
    CompletableFuture<AppendResult> rejected = fixture.send(Batches.plain(1, 100));
    assertThat(code(rejected)).isEqualTo(ErrorCode.DISK_FULL);
    assertThat(ErrorCode.DISK_FULL.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(rejected.join().status().toInfo().getText())
        .contains("brokers [2, 3] are nearly full");
    CompletableFuture<Status> moved = new CompletableFuture<>();
    fixture.sequencer.appendWithTime(logStart(1), moved::complete);
    fixture.raft.commitAll();
    assertThat(moved.join()).as("deleting records still works").isEqualTo(Status.OK);
    fixture.raft.lowOnSpace = List.of();
    assertThat(fixture.send(Batches.plain(1, 100))).as("accepted again").isNotDone();
  }

  @Test
  void sharesAndReleasesBrokerBudget() {
    fixture = new SequencerFixture(SequencerFixture.SETTINGS, 1000);
    assertThat(fixture.budget.tryAcquire(900)).isTrue(); // another partition
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> throttled = fixture.send(Batches.plain(1, 100));
    assertThat(code(throttled)).isEqualTo(ErrorCode.THROTTLED);
    assertThat(throttled.join().status().toInfo().getText())
        .contains("900 of 1000 bytes of this broker");
    fixture.budget.release(900);
    fixture.send(Batches.plain(1, 100));
    assertThat(fixture.budget.used()).isPositive();
    fixture.raft.stepDown(2, 0);
    assertThat(fixture.budget.used()).isZero();
  }

  @Test
  void secondBatchCannotOvertakeThrottledFirstBatch() {
    fixture.raft.lead(1);
    assertThat(fixture.send(Batches.plain(1, 4000))).isNotDone();
    BatchId first = batch(PRODUCER, 0, 10);
    BatchId second = batch(PRODUCER, 10, 10);
    ByteBuffer firstBatch = Batches.of(first, 100);
    assertThat(code(fixture.send(firstBatch))).isEqualTo(ErrorCode.THROTTLED);
    fixture.raft.commitAll(); // Capacity is available again.
    assertThat(code(send(second))).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    CompletableFuture<AppendResult> retry = fixture.send(firstBatch);
    CompletableFuture<AppendResult> secondRetry = send(second);
    fixture.raft.commitAll();
    assertThat(retry.join().duplicate()).isFalse();
    assertThat(retry.join().baseOffset()).isEqualTo(1);
    assertThat(secondRetry.join().baseOffset()).isEqualTo(11);
    assertThat(fixture.stored().subList(1, 3)).containsExactly(first, second);
  }

  /** Followers can commit an entry while the leader still holds it on the heap. */
  @Test
  void acknowledgedBatchUsesBudgetUntilWrittenLocally() {
    fixture.raft.lead(1);
    fixture.raft.writeBeforeApply = false;
    int entries = 0;
    for (; !fixture.send(Batches.plain(1, 1)).isDone(); entries++) {
      fixture.raft.commitAll();
    }
    assertThat(entries).isLessThan(SequencerFixture.SETTINGS.maxPendingEntries());
    assertThat(fixture.sequencer.inFlightEntries()).isZero();
    assertThat(fixture.sequencer.closeForTransfer()).as("nothing waits for raft").isCompleted();
    fixture.sequencer.cancelTransfer();
    long used = fixture.budget.used();

    fixture.sequencer.logWritten(2); // TIME and the first batch
    assertThat(fixture.budget.used()).isEqualTo(used - used / entries);
    assertThat(fixture.send(Batches.plain(1, 1))).isNotDone();
    fixture.raft.stepDown(2, 0);
    assertThat(fixture.budget.used()).as("still on the heap").isEqualTo(used - used / entries);
    fixture.sequencer.logWritten(entries + 1);
    assertThat(fixture.budget.used()).isZero();
  }

  @Test
  void onlyCommittedEntriesMakeAWriteBacklog() {
    fixture.raft.lead(1);
    fixture.raft.writeBeforeApply = false;
    for (int i = 0; i < SequencerFixture.SETTINGS.maxPendingEntries() / 2; i++) {
      assertThat(fixture.send(Batches.plain(1, 1))).as("not throttled yet").isNotDone();
    }
    assertThat(fixture.sequencer.hasWriteBacklog()).isFalse();

    fixture.raft.commitAll();
    assertThat(fixture.sequencer.hasWriteBacklog()).isTrue();

    fixture.sequencer.logWritten(Long.MAX_VALUE);
    assertThat(fixture.sequencer.hasWriteBacklog()).isFalse();
  }

  @Test
  void failedTransferDoesNotReorderBatches() {
    fixture.raft.lead(1);
    CompletableFuture<AppendResult> first = send(batch(PRODUCER, 0, 1));
    CompletableFuture<Void> drained = fixture.sequencer.closeForTransfer();
    assertThat(drained).isNotDone();
    CompletableFuture<AppendResult> second = send(batch(PRODUCER, 1, 1));
    assertThat(code(second)).isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.commitAll();
    assertThat(first.join().baseOffset()).isZero();
    assertThat(drained).isCompleted();
    fixture.raft.transferLeadership(2);
    assertThat(code(send(batch(PRODUCER, 1, 1)))).isEqualTo(ErrorCode.NOT_LEADER);
    fixture.raft.transferFailed(); // The same term resumes.
    assertThat(fixture.raft.rejected()).as("nothing for raft to reject").isZero();

    CompletableFuture<AppendResult> third = send(batch(PRODUCER, 2, 1));
    assertThat(code(third)).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    CompletableFuture<AppendResult> secondRetry = send(batch(PRODUCER, 1, 1));
    CompletableFuture<AppendResult> thirdRetry = send(batch(PRODUCER, 2, 1));
    fixture.raft.commitAll();
    assertThat(secondRetry.join().baseOffset()).isEqualTo(1);
    assertThat(thirdRetry.join().baseOffset()).isEqualTo(2);
  }

  /** Raft can also start a transfer without draining first. */
  @Test
  void undrainedTransferBlocksBatchesUntilRejectionsArrive() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    fixture.raft.mode = FakeRaft.Mode.REJECT_LATER; // Raft has started a transfer without notice.
    CompletableFuture<AppendResult> second = send(batch(PRODUCER, 1, 1));
    fixture.raft.beginTransfer();
    fixture.raft.transferFailed();
    assertThat(code(send(batch(PRODUCER, 2, 1)))).isEqualTo(ErrorCode.NOT_READY);
    assertThat(second).isNotDone();
    fixture.raft.tellRejected();
    assertThat(code(second)).isEqualTo(ErrorCode.NOT_READY);
    assertThat(code(send(batch(PRODUCER, 2, 1)))).isEqualTo(ErrorCode.OUT_OF_ORDER_SEQUENCE);
    send(batch(PRODUCER, 1, 1));
    send(batch(PRODUCER, 2, 1));
    fixture.raft.commitAll();
    assertThat(fixture.stored())
        .containsExactly(batch(PRODUCER, 0, 1), batch(PRODUCER, 1, 1), batch(PRODUCER, 2, 1));
  }

  @Test
  void aTransferOfAnIdlePartitionIsDrainedAtOnceAndCanBeUndone() {
    fixture.raft.lead(1);
    assertThat(fixture.sequencer.closeForTransfer()).isCompleted();
    assertThat(code(send(batch(PRODUCER, 0, 1)))).isEqualTo(ErrorCode.NOT_READY);
    fixture.sequencer.cancelTransfer();
    assertThat(send(batch(PRODUCER, 0, 1))).isNotDone();
  }

  @Test
  void losingLeadershipEndsTheDrain() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    CompletableFuture<Void> drained = fixture.sequencer.closeForTransfer();
    CompletableFuture<Void> twice = fixture.sequencer.closeForTransfer();
    fixture.raft.stepDown(2, 0);
    assertThat(drained).isCompleted();
    assertThat(twice).isCompleted();
    assertThat(fixture.sequencer.closeForTransfer()).isCompleted();
    fixture.raft.lead(3);
    assertThat(send(batch(PRODUCER, 0, 1))).isNotDone();
  }

  @Test
  void timeComesBeforeTheFirstBatchAndThenOnceASecond() throws Exception {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.clock.millis += 999;
    send(batch(PRODUCER, 1, 1));
    assertThat(fixture.raft.inFlight()).isEqualTo(3);
    fixture.clock.millis += 1;
    send(batch(PRODUCER, 2, 1));
    fixture.raft.commitAll();
    assertThat(fixture.storedControl()).containsExactly(ControlType.TIME, ControlType.TIME);
    assertThat(BatchHeader.isControl(fixture.raft.committed().get(0).batch(), 0)).isTrue();
    assertThat(fixture.state.logTime()).isEqualTo(TestClock.START + 1000);
  }

  @Test
  void logTimeNeverDecreasesAndWaitsForASlowClock() throws Exception {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    fixture.clock.millis -= 60_000;
    fixture.raft.stepDown(2, 0);
    fixture.raft.lead(3);
    send(batch(PRODUCER, 1, 1));
    fixture.raft.commitAll();
    assertThat(fixture.storedControl()).containsExactly(ControlType.TIME);
    assertThat(fixture.state.logTime()).isEqualTo(TestClock.START);
    fixture.clock.millis += 61_000;
    send(batch(PRODUCER, 2, 1));
    fixture.raft.commitAll();
    assertThat(fixture.state.logTime()).isEqualTo(TestClock.START + 1000);
  }

  @Test
  void leaderWhoseClockIsWeeksBehindAcceptsCurrentTimestamps() {
    fixture.clock.step(-Duration.ofDays(30).toMillis());
    var right = new ClusterClock.Reading(TestClock.START, TestClock.START, 0, true);
    fixture.clock.cluster.updatePeer(2, right);
    fixture.clock.cluster.updatePeer(3, right);
    fixture.raft.lead(1);
    var sent = send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    assertThat(code(sent)).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void logTimeAdvancesEvenlyWhileTheWallClockIsSet() {
    fixture.raft.lead(1);
    for (int i = 0; i < 4; i++) {
      fixture.clock.step(i % 2 == 0 ? 3_600_000 : -7_200_000);
      send(batch(PRODUCER, i, 1));
      fixture.raft.commitAll();
      assertThat(fixture.state.logTime()).isEqualTo(TestClock.START + 1000L * i);
      fixture.clock.millis += 1000;
    }
  }

  @Test
  void appendsNothingUntilTheBrokerKnowsTheTime() throws Exception {
    new ClockFile(new SimulatedDisk(1), Path.of("/"), fixture.clock.cluster);
    fixture.raft.lead(1);
    var early = send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    assertThat(code(early)).isEqualTo(ErrorCode.NOT_READY);
    fixture.clock.cluster.acceptDowntime();
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    assertThat(fixture.state.logTime()).isEqualTo(TestClock.START);
  }

  @Test
  void aTimeEntryThatWasLostIsProposedAgain() throws Exception {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.failInFlight(0, true); // TIME only
    send(batch(PRODUCER, 1, 1));
    fixture.raft.commitAll();
    assertThat(fixture.storedControl()).containsExactly(ControlType.TIME);
  }

  @Test
  void rejectedBatchProposesNoTimeEntry() {
    fixture.raft.lead(1);
    assertThat(code(send(batch(PRODUCER, 5, 1)))).isEqualTo(ErrorCode.UNKNOWN_PRODUCER);
    assertThat(fixture.raft.proposals()).isZero();
  }

  @Test
  void idleProducersExpireAndCanResume() throws Exception {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    fixture.clock.millis += SequencerFixture.SETTINGS.producerExpiryMillis();
    fixture.send(Batches.plain(1, 10));
    fixture.raft.commitAll();
    assertThat(fixture.state.producers().toImage().size())
        .as("not later than the limit")
        .isEqualTo(1);
    fixture.clock.millis += 1000;
    fixture.send(Batches.plain(1, 10));
    fixture.send(Batches.plain(1, 10));
    fixture.raft.commitAll();
    assertThat(fixture.storedControl())
        .containsExactly(
            ControlType.TIME, ControlType.TIME, ControlType.TIME, ControlType.PRODUCER_EXPIRE);
    assertThat(fixture.state.producers().toImage().size()).isZero();
    assertThat(fixture.metrics.producersExpired.count()).isEqualTo(1);
    assertThat(code(send(batch(PRODUCER, 1, 1)))).isEqualTo(ErrorCode.UNKNOWN_PRODUCER);
    CompletableFuture<AppendResult> resumed = fixture.resume(batch(PRODUCER, 1, 1));
    fixture.raft.commitAll();
    assertThat(code(resumed)).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void apparentDowntimeDoesNotExpireProducersAtOnce() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    long later = fixture.clock.millis + 2 * SequencerFixture.SETTINGS.producerExpiryMillis();
    fixture.clock.cluster.updatePeer(2, new ClusterClock.Reading(later, later, 0, true));

    fixture.send(Batches.plain(1, 10));
    fixture.raft.commitAll();
    assertThat(fixture.state.producers().toImage().size()).isOne();

    fixture.clock.millis += SequencerFixture.SETTINGS.producerGraceMillis();
    fixture.send(Batches.plain(1, 10));
    fixture.raft.commitAll();
    assertThat(fixture.state.producers().toImage().size()).isZero();
  }

  @Test
  void clockJumpDoesNotExpireProducers() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    fixture.clock.step(2 * SequencerFixture.SETTINGS.producerExpiryMillis());
    fixture.send(Batches.plain(1, 10));
    fixture.raft.commitAll();
    assertThat(fixture.state.producers().toImage().size()).isEqualTo(1);
  }

  @Test
  void expiresProducersEvenWhenAllBatchesAreRejected() {
    fixture = new SequencerFixture(new PartitionSettings(1 << 20, 4096, 16, 3_600_000, 0), 4096, 1);
    fixture.raft.lead(1);
    send(batch(1, 0, 1));
    fixture.raft.commitAll();
    fixture.clock.millis += 3_600_000;
    assertThat(code(send(batch(2, 0, 1)))).isEqualTo(ErrorCode.THROTTLED);
    assertThat(fixture.raft.inFlight()).as("nothing is due").isZero();
    fixture.clock.millis += 1;
    assertThat(code(send(batch(2, 0, 1)))).isEqualTo(ErrorCode.THROTTLED);
    fixture.raft.commitAll();
    assertThat(send(batch(2, 0, 1))).isNotDone();
  }

  @Test
  void storesBatchThatFollowsItsProducersExpiry() {
    fixture.raft.lead(1);
    send(batch(PRODUCER, 0, 1));
    fixture.raft.commitAll();
    fixture.clock.millis += SequencerFixture.SETTINGS.producerExpiryMillis() + 1000;
    CompletableFuture<AppendResult> late = send(batch(PRODUCER, 1, 1));
    CompletableFuture<AppendResult> next = send(batch(PRODUCER, 2, 1));
    fixture.raft.commitAll();
    assertThat(code(late)).isEqualTo(ErrorCode.NONE);
    assertThat(code(next)).isEqualTo(ErrorCode.NONE);
    assertThat(fixture.state.producers().toImage().size()).isEqualTo(1);
  }

  private static ByteBuffer logStart(long offset) {
    return ControlBatch.encode(
        ControlType.LOG_START, LogStartEntry.newBuilder().setLogStartOffset(offset).build());
  }
}
