package io.millrace.broker.partition;

import io.millrace.broker.partition.PartitionCounters.Counter;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.state.BatchId;
import io.millrace.broker.state.Decision;
import io.millrace.broker.state.GroupOutcome;
import io.millrace.broker.state.ProducerTable;
import io.millrace.broker.state.message.LogStartEntry;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceResult;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * Decides what a leader appends to its partition, and in which order.
 *
 * <p>Owns: the proposals in flight of one partition, the gate that leadership opens and closes, the
 * producer table.
 *
 * <p>Threads: any. Two locks, always in this order. The <em>order lock</em> is held from the
 * decision about a batch until it is proposed, so that the order of decisions is the order of log
 * indexes. The <em>state lock</em> guards every field, is held for a few field accesses and never
 * while proposing; it is the only one that the FSM thread takes. Answers are given with no lock
 * held.
 *
 * <p>Durability: none of its own; a receipt is given when the entry is applied.
 *
 * <p>Errors: refusals are certain (nothing appended). After a proposal the outcome is unknown
 * unless raft says that it certainly did not append.
 */
final class Sequencer {

  private enum State {
    NOT_LEADING,
    OPEN,
    /** A transfer drains or runs; opened by the next leaderStarted. */
    TRANSFERRING,
    STOPPED
  }

  private final PartitionId id;
  private final PartitionSettings settings;
  private final PartitionEnvironment environment;
  private final PartitionCounters counters;
  private final RaftGroup raft;
  private final ProducerTable<Proposal.OfRecords> producers;

  private final ReentrantLock orderLock = new ReentrantLock();

  /** Answers of failures that raft reported inside propose; guarded by the order lock. */
  private Callbacks failedWhileProposing = new Callbacks();

  private final Object stateLock = new Object();
  private final LogClock logClock;
  private final InFlightProposals inFlight;
  private long leaderTerm;
  private ErrorInfo stopReason;
  private CompletableFuture<Void> drained;

  /** Written under the state lock; read without it for a cheap first look. */
  private volatile State state = State.NOT_LEADING;

  /** For receipts only. */
  private volatile long logStartOffset;

  Sequencer(
      PartitionId id,
      PartitionSettings settings,
      PartitionEnvironment environment,
      RaftGroup raft,
      ProducerTable<Proposal.OfRecords> producers,
      PartitionSizeLimit limit) {
    this.id = id;
    this.settings = settings;
    this.environment = environment;
    this.counters = environment.counters();
    this.raft = raft;
    this.producers = producers;
    this.logClock = new LogClock(settings.producerExpiryMillis());
    this.inFlight =
        new InFlightProposals(
            id, settings, environment.appendBudget(), limit, raft::votersLowOnSpace);
  }

  // ------------------------------------------------------------------------------------- produce

  void produce(ProduceBatch request, ByteBuffer batch, Consumer<ProduceResult> done) {
    ErrorInfo error = precheck();
    if (error == null) {
      error =
          BatchCheck.rejection(
              id, settings.maxBatchBytes(), environment.clock().ownMillis(), request, batch);
    }
    if (error != null) {
      reject(error, done);
      return;
    }
    BatchId batchId = BatchId.of(batch, batch.position());
    List<Proposal> proposals = new ArrayList<>(1);
    ProduceResult result;
    Callbacks failed;
    orderLock.lock();
    try {
      synchronized (stateLock) {
        result = admit(request, batch, batchId, done, proposals);
      }
      failed = propose(proposals);
    } finally {
      orderLock.unlock();
    }
    if (result != null && result.hasError()) {
      reject(result.getError(), done);
    } else if (result != null) {
      Callbacks.run(done, result);
    }
    failed.run();
  }

  /**
   * Proposes that the log begins at an offset, behind a TIME entry if one is due: so log time has
   * reached what the move was decided by, also when nobody produces.
   *
   * @param logStartOffset at most the committed end as this leader has applied it, or replicas
   *     would stop
   * @param done gets an empty error when the move is applied, else why it is not; exactly once, on
   *     any thread
   */
  void moveLogStart(long logStartOffset, Consumer<ErrorInfo> done) {
    ByteBuffer entry =
        ControlBatch.encode(
            ControlType.LOG_START, LogStartEntry.newBuilder().setLogStart(logStartOffset).build());
    command(entry, true, null, done);
  }

  /**
   * Proposes what groups want.
   *
   * @param outcomes gets what each command did when the entry is applied, before {@code done}
   * @param done as for {@link #moveLogStart}
   */
  void appendGroupCommands(
      ByteBuffer entry, Consumer<List<GroupOutcome>> outcomes, Consumer<ErrorInfo> done) {
    command(entry, false, outcomes, done);
  }

  private void command(
      ByteBuffer entry,
      boolean advanceLogTime,
      Consumer<List<GroupOutcome>> outcomes,
      Consumer<ErrorInfo> done) {
    List<Proposal> proposals = new ArrayList<>(2);
    ErrorInfo error = precheck();
    Callbacks failed;
    orderLock.lock();
    try {
      if (error == null) {
        synchronized (stateLock) {
          error = checkState(0);
          if (error == null) {
            error = inFlight.admit(0);
          }
          if (error == null) {
            if (advanceLogTime) {
              addControlEntries(proposals);
            }
            proposals.add(new Proposal.OfCommand(this, entry, leaderTerm, outcomes, done));
            inFlight.add(proposals);
          }
        }
      }
      failed = propose(proposals);
    } finally {
      orderLock.unlock();
    }
    if (error != null) {
      Callbacks.run(done, error);
    }
    failed.run();
  }

  private void reject(ErrorInfo error, Consumer<ProduceResult> done) {
    counters.produceRejected(ErrorCode.of(error.getCode()));
    Callbacks.run(done, ProduceResults.error(error));
  }

  /** What needs no look at the batch. There are no lanes in these states, so none to close. */
  private ErrorInfo precheck() {
    return switch (state) {
      case NOT_LEADING -> ProduceResults.notLeading(id, raft);
      case STOPPED -> stopReason();
      case OPEN, TRANSFERRING -> null;
    };
  }

  private ErrorInfo stopReason() {
    synchronized (stateLock) {
      return stopReason;
    }
  }

  /**
   * The decision, under both locks.
   *
   * @param proposals gets what to propose, in order
   * @return the answer, or null when {@code done} waits
   */
  private ProduceResult admit(
      ProduceBatch request,
      ByteBuffer batch,
      BatchId batchId,
      Consumer<ProduceResult> done,
      List<Proposal> proposals) {
    ErrorInfo error = checkState(request.getExpectedTerm());
    if (error == null && batchId != null) {
      Decision<Proposal.OfRecords> decision = producers.decide(batchId, request.getResume());
      if (decision instanceof Decision.Duplicate<Proposal.OfRecords> stored) {
        counters.increment(Counter.DUPLICATES_ACKNOWLEDGED);
        return ack(stored.baseOffset(), stored.term(), true);
      }
      if (decision instanceof Decision.DuplicatePending<Proposal.OfRecords> pending) {
        return park(pending.original(), done);
      }
      if (decision instanceof Decision.Reject<Proposal.OfRecords> reject) {
        error = reject.code().toInfo(id + ": " + reject.text());
        expireIdleProducers(proposals);
      }
    }
    if (error == null) {
      error = inFlight.admit(batch.remaining());
    }
    if (error != null) {
      if (batchId != null && state != State.NOT_LEADING) {
        producers.rejected(batchId);
      }
      return ProduceResults.error(error);
    }
    addControlEntries(proposals);
    Proposal.OfRecords proposal = new Proposal.OfRecords(this, batch, leaderTerm, batchId, done);
    proposals.add(proposal);
    inFlight.add(proposals);
    if (batchId != null) {
      producers.accepted(batchId, proposal);
    }
    counters.increment(Counter.BATCHES_PROPOSED);
    return null;
  }

  private ErrorInfo checkState(long expectedTerm) {
    return switch (state) {
      case NOT_LEADING -> ProduceResults.notLeading(id, raft);
      case STOPPED -> stopReason;
      case TRANSFERRING ->
          ErrorCode.NOT_READY.toInfo(id + ": leadership is moving to another broker");
      case OPEN ->
          expectedTerm == 0 || expectedTerm == leaderTerm
              ? null
              : ErrorCode.STALE_TERM.toInfo(
                  id + ": the request expects term " + expectedTerm + ", it is " + leaderTerm);
    };
  }

  private ProduceResult park(Proposal.OfRecords original, Consumer<ProduceResult> done) {
    if (original.park(done)) {
      counters.increment(Counter.DUPLICATES_PARKED);
      return null;
    }
    return ProduceResults.error(
        ProduceResults.unknown(
            id, Proposal.OfRecords.MAX_PARKED + " retries of " + original.id + " wait already"));
  }

  /** While too many are remembered every batch may be refused, and none brings the expiry along. */
  private void expireIdleProducers(List<Proposal> proposals) {
    boolean due = logClock.expiryDue(nowForAge(), producers.oldestLogTime());
    if (due && inFlight.admit(0) == null) {
      addControlEntries(proposals);
      inFlight.add(proposals);
    }
  }

  private long nowForAge() {
    return environment.clock().millisForAge(settings.producerExpiryMillis());
  }

  private void addControlEntries(List<Proposal> proposals) {
    long now = environment.clock().millis();
    if (!logClock.timeDue(now)) {
      return;
    }
    proposals.add(new Proposal.OfControl(this, logClock.timeEntry(now), leaderTerm));
    logClock.timeProposed(now);
    counters.increment(Counter.TIME_ENTRIES_PROPOSED);
    long nowForAge = nowForAge();
    if (logClock.expiryDue(nowForAge, producers.oldestLogTime())) {
      proposals.add(new Proposal.OfControl(this, logClock.expiryEntry(nowForAge), leaderTerm));
      logClock.expiryProposed();
    }
  }

  /**
   * Under the order lock.
   *
   * @return answers of what raft refused at once, to be given when no lock is held
   */
  private Callbacks propose(List<Proposal> proposals) {
    proposals.forEach(this::propose);
    if (failedWhileProposing.isEmpty()) {
      return Callbacks.NONE;
    }
    Callbacks failed = failedWhileProposing;
    failedWhileProposing = new Callbacks();
    return failed;
  }

  private void propose(Proposal proposal) {
    try {
      raft.propose(proposal.batch, proposal.term, proposal);
    } catch (RuntimeException e) {
      environment.fault(id + ": propose threw " + e);
      failed(proposal, new ProposalFailure(false, "propose threw " + e));
    }
  }

  private ProduceResult ack(long baseOffset, long term, boolean duplicate) {
    return ProduceResults.ack(baseOffset, term, settings.fsync(), logStartOffset, duplicate);
  }

  // ---------------------------------------------------------------------- outcomes, FSM thread

  /** A record batch is applied at {@code baseOffset}, and readable from now on. */
  void recordsApplied(
      long index, ByteBuffer batch, long baseOffset, long term, ProposalCallback local) {
    int pos = batch.position();
    BatchId batchId = BatchId.of(batch, pos);
    Proposal.OfRecords proposal =
        local instanceof Proposal.OfRecords own && own.sequencer == this ? own : null;
    Consumer<ProduceResult> first = null;
    List<Consumer<ProduceResult>> parked = List.of();
    CompletableFuture<Void> nowDrained;
    synchronized (stateLock) {
      if (batchId != null) {
        Proposal.OfRecords known = producers.applied(batchId, baseOffset, term, logClock.applied());
        if (proposal == null) {
          // Its proposer was told "unknown"; retries may wait for it.
          proposal = known;
        }
      }
      if (proposal != null) {
        inFlight.applied(proposal, index);
        first = proposal.takeFirst();
        parked = proposal.takeParked();
      }
      nowDrained = takeDrained();
    }
    if (first != null) {
      counters.increment(Counter.BATCHES_ACKNOWLEDGED);
      Callbacks.run(first, ack(baseOffset, term, false));
    }
    if (!parked.isEmpty()) {
      ProduceResult duplicate = ack(baseOffset, term, true);
      parked.forEach(done -> Callbacks.run(done, duplicate));
    }
    complete(nowDrained);
  }

  void controlApplied(long index, ProposalCallback local) {
    if (local instanceof Proposal own && own.sequencer == this) {
      boolean first;
      CompletableFuture<Void> nowDrained;
      synchronized (stateLock) {
        first = inFlight.applied(own, index);
        nowDrained = takeDrained();
      }
      if (first && own instanceof Proposal.OfCommand command) {
        Callbacks.run(command.done, ErrorInfo.getDefaultInstance());
      }
      complete(nowDrained);
    }
  }

  void timeApplied(long logTime) {
    synchronized (stateLock) {
      logClock.timeApplied(logTime);
    }
  }

  void expireApplied(long idleSinceBeforeMillis) {
    synchronized (stateLock) {
      counters.add(Counter.PRODUCERS_EXPIRED, producers.expire(idleSinceBeforeMillis));
      logClock.expiryApplied();
    }
  }

  void logStartMoved(long newLogStart) {
    logStartOffset = newLogStart;
  }

  // ------------------------------------------------------------------------ outcomes, any thread

  /** The local log ends with this entry. */
  void logWritten(long lastIndex) {
    synchronized (stateLock) {
      inFlight.written(lastIndex);
    }
  }

  void failed(Proposal proposal, ProposalFailure failure) {
    Callbacks callbacks = new Callbacks();
    CompletableFuture<Void> nowDrained;
    synchronized (stateLock) {
      if (!inFlight.settle(proposal)) {
        return;
      }
      if (proposal instanceof Proposal.OfRecords records) {
        if (records.id != null) {
          producers.failed(records.id, records, failure.certainlyNotAppended());
        }
        failBatch(records, ProduceResults.failed(id, raft, failure), callbacks);
      } else if (proposal instanceof Proposal.OfCommand command) {
        callbacks.add(command.done, ProduceResults.failed(id, raft, failure));
      } else {
        logClock.forgetProposed();
      }
      nowDrained = takeDrained();
    }
    if (orderLock.isHeldByCurrentThread()) {
      failedWhileProposing.addAll(callbacks);
    } else {
      callbacks.run();
    }
    complete(nowDrained);
  }

  private void failBatch(Proposal.OfRecords records, ErrorInfo error, Callbacks callbacks) {
    Consumer<ProduceResult> first = records.takeFirst();
    List<Consumer<ProduceResult>> parked = records.takeParked();
    int waiting = parked.size() + (first == null ? 0 : 1);
    ErrorCode code = ErrorCode.of(error.getCode());
    for (int i = 0; i < waiting; i++) {
      counters.produceRejected(code);
    }
    if (code == ErrorCode.OUTCOME_UNKNOWN) {
      counters.add(Counter.OUTCOMES_UNKNOWN, waiting);
    }
    ProduceResult result = ProduceResults.error(error);
    callbacks.add(first, result);
    callbacks.addAll(parked, result);
  }

  // ------------------------------------------------------------------------------------ leadership

  void leaderStarted(long term) {
    Callbacks callbacks = new Callbacks();
    synchronized (stateLock) {
      if (state == State.STOPPED) {
        return;
      }
      if (term == leaderTerm) {
        // A transfer failed. What raft rejected meanwhile is not known here yet.
        producers.resumed();
      } else {
        abandonInFlight("a newer term began before its outcome was reported", callbacks);
      }
      leaderTerm = term;
      logClock.forgetProposed();
      state = State.OPEN;
    }
    callbacks.run();
  }

  void leaderStopped(boolean sameTermMayResume) {
    Callbacks callbacks = new Callbacks();
    CompletableFuture<Void> nowDrained;
    synchronized (stateLock) {
      if (state != State.STOPPED) {
        state = State.NOT_LEADING;
      }
      if (!sameTermMayResume) {
        clearPendingProducers("leadership was lost", callbacks);
      }
      nowDrained = takeDrained();
    }
    callbacks.run();
    complete(nowDrained);
  }

  /**
   * Takes no new batches and waits for those in flight, so that a transfer finds nothing to reject:
   * raft would reject one batch and could take the next after a failed transfer, in the same term.
   *
   * @return completed when nothing is in flight, or this replica does not lead
   */
  CompletableFuture<Void> closeForTransfer() {
    synchronized (stateLock) {
      if (state == State.OPEN) {
        state = State.TRANSFERRING;
      }
      if (state != State.TRANSFERRING || inFlight.isEmpty()) {
        return CompletableFuture.completedFuture(null);
      }
      if (drained == null) {
        drained = new CompletableFuture<>();
      }
      return drained.copy();
    }
  }

  /** Takes batches again. Only for a transfer that was never handed to raft. */
  void cancelTransfer() {
    synchronized (stateLock) {
      if (state == State.TRANSFERRING) {
        state = State.OPEN;
      }
    }
  }

  /** Answers everything; nothing is taken any more. */
  void stop(ErrorInfo reason) {
    Callbacks callbacks = new Callbacks();
    CompletableFuture<Void> nowDrained;
    synchronized (stateLock) {
      if (state == State.STOPPED) {
        return;
      }
      state = State.STOPPED;
      stopReason = reason;
      abandonInFlight(reason.getText(), callbacks);
      // The log may never write the rest: it goes with the group, and the budget stays.
      inFlight.written(Long.MAX_VALUE);
      nowDrained = takeDrained();
    }
    callbacks.run();
    complete(nowDrained);
  }

  /** Under the state lock: their handles will not be applied here with an answer. */
  private void abandonInFlight(String reason, Callbacks callbacks) {
    for (Proposal proposal : inFlight.all()) {
      inFlight.settle(proposal);
      if (proposal instanceof Proposal.OfRecords records) {
        failBatch(records, ProduceResults.unknown(id, reason), callbacks);
      } else if (proposal instanceof Proposal.OfCommand command) {
        callbacks.add(command.done, ProduceResults.unknown(id, reason));
      }
    }
    clearPendingProducers(reason, callbacks);
  }

  private void clearPendingProducers(String reason, Callbacks callbacks) {
    for (Proposal.OfRecords records : producers.clearPending()) {
      if (!inFlight.contains(records)) {
        // Told "unknown" before; only retries can wait. The others wait for raft's own answer.
        failBatch(records, ProduceResults.unknown(id, reason), callbacks);
      }
    }
  }

  /** Under the state lock: the future to complete behind it, or null. */
  private CompletableFuture<Void> takeDrained() {
    if (drained == null || (state == State.TRANSFERRING && !inFlight.isEmpty())) {
      return null;
    }
    CompletableFuture<Void> done = drained;
    drained = null;
    return done;
  }

  private static void complete(CompletableFuture<Void> future) {
    if (future != null) {
      future.complete(null);
    }
  }

  // ---------------------------------------------------------------------------------------- status

  int producers() {
    synchronized (stateLock) {
      return producers.size();
    }
  }

  int inFlightEntries() {
    synchronized (stateLock) {
      return inFlight.entries();
    }
  }

  long inFlightBytes() {
    synchronized (stateLock) {
      return inFlight.bytes();
    }
  }
}
