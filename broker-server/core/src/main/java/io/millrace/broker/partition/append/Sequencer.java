package io.millrace.broker.partition.append;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionMaintenance;
import io.millrace.broker.partition.common.Callbacks;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.message.ProducerImage;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.Decision;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.broker.partition.state.ProducerTable;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides which entries a leader appends and in what order, and acknowledges them when they commit.
 * A batch passes through {@link #append}, {@link #admit}, Raft and {@link #acknowledge}.
 *
 * <p>A batch that is rejected before it is proposed is certainly not stored. If a proposal fails,
 * the outcome is unknown unless Raft guarantees that it was not appended.
 *
 * <p>Without the order lock, two batches of one producer could change places:
 *
 * <pre>
 * thread 1                           thread 2
 * admit sequence 0: it is next
 *                                    admit sequence 1: it is next
 *                                    propose: entry 8
 * propose: entry 9
 *                  the log has sequence 1 before sequence 0
 * </pre>
 *
 * <p>Thread-safe, with two locks taken in this order. The <em>order lock</em> is held from a
 * decision until its proposal, so that decisions and log indexes have the same order. The <em>state
 * lock</em> guards the fields and is never held while proposing. The apply thread takes only the
 * state lock. Callbacks run without either lock.
 */
public final class Sequencer {

  private enum State {
    NOT_LEADING,
    OPEN,
    /** A leadership transfer is draining or running. The next {@code leaderStarted} ends it. */
    TRANSFERRING,
    STOPPED
  }

  private static final Logger LOG = LoggerFactory.getLogger(Sequencer.class);

  private static final long ANY_TERM = 0;

  /**
   * Above the largest record, and well below the frame limit between brokers. An entry that
   * exceeded a frame would never reach the followers, and would block all later entries.
   */
  static final int MAX_ENTRY_BYTES = 18 << 20;

  private final PartitionId id;
  private final PartitionSettings settings;
  private final PartitionEnvironment environment;
  private final PartitionMetrics metrics;
  private final RaftGroup raft;
  private final AppendRules rules;
  private final ProducerTable<Proposal.OfRecords> producers;

  private final ReentrantLock orderLock = new ReentrantLock();

  /** Collects failures that Raft reports from inside propose. Guarded by the order lock. */
  private Callbacks failedWhileProposing = new Callbacks();

  private final Object stateLock = new Object();
  private final LogClock logClock = new LogClock();
  private final InFlightProposals inFlight;
  private long leaderTerm;

  /** The monotonic time until which no producer expires. Set when this replica first leads. */
  private long graceEndMillis = Long.MAX_VALUE;

  private @Nullable Failure stopReason;

  @GuardedBy("stateLock")
  private @Nullable CompletableFuture<Void> drained;

  /** Written under the state lock. Read without it to reject batches early. */
  private volatile State state = State.NOT_LEADING;

  public Sequencer(
      PartitionId id,
      PartitionSettings settings,
      PartitionEnvironment environment,
      RaftGroup raft,
      AppendRules rules,
      ProducerTable<Proposal.OfRecords> producers,
      LongSupplier storedBytes) {
    this.id = id;
    this.settings = settings;
    this.rules = rules;
    this.environment = environment;
    this.metrics = environment.metrics();
    metrics.topic(id.topicName()); // Lets the counters start at zero.
    this.raft = raft;
    this.producers = producers;
    this.inFlight = new InFlightProposals(id, settings, environment, raft, storedBytes);
  }

  /** Implements {@link Partition#append}. */
  public void append(ByteBuffer batch, AppendOptions options, Consumer<AppendResult> done) {
    // Validation reads the whole batch, so it runs outside the locks and only on the leader.
    Status leading = state == State.TRANSFERRING ? Status.OK : checkState(ANY_TERM);
    if (leading instanceof Failure error) {
      Callbacks.run(done, rejected(error));
      return;
    }
    rules.validate(
        batch,
        options,
        valid -> {
          if (valid instanceof Failure error) {
            Callbacks.run(done, rejected(error));
          } else {
            appendValid(batch, options, done);
          }
        });
  }

  /** Like {@link #append}, for a batch whose records are known to be valid. */
  public void appendValid(ByteBuffer batch, AppendOptions options, Consumer<AppendResult> done) {
    proposeInOrder(proposals -> admit(batch, options, done, proposals), done);
  }

  /**
   * Appends a control entry, such as a new log start offset.
   *
   * @param done receives OK when the entry is applied, or else the error
   */
  public void appendControl(ByteBuffer entry, Consumer<Status> done) {
    appendControl(entry, outcomes -> {}, done);
  }

  /** Also passes on the outcomes of the claims and commits in the entry, before {@code done}. */
  public void appendControl(
      ByteBuffer entry, Consumer<List<GroupOutcome>> outcomes, Consumer<Status> done) {
    command(
        entry,
        ANY_TERM,
        done,
        proposals ->
            proposals.add(new Proposal.OfCommand(this, entry, leaderTerm, outcomes, done)));
  }

  /**
   * Like {@link #appendControl}, but a TIME entry comes first if one is due. That keeps log time
   * advancing in a partition that gets no records.
   */
  public void appendWithTime(ByteBuffer entry, Consumer<Status> done) {
    command(
        entry,
        ANY_TERM,
        done,
        proposals -> {
          addControlEntries(proposals);
          proposals.add(new Proposal.OfCommand(this, entry, leaderTerm, outcomes -> {}, done));
        });
  }

  /** Like {@link #appendControl}, for an entry that is valid only in the term that decided it. */
  public void appendInTerm(ByteBuffer entry, long term, Consumer<Status> done) {
    var proposal = new Proposal.OfCommand(this, entry, term, outcomes -> {}, done);
    command(entry, term, done, proposals -> proposals.add(proposal));
  }

  /** Proposes control entries if this replica leads in the term and has room for them. */
  private void command(
      ByteBuffer entry, long term, Consumer<Status> done, Consumer<List<Proposal>> addEntries) {
    proposeInOrder(
        proposals -> {
          Status fits =
              checkState(term).andThen(() -> checkSize(entry)).andThen(() -> inFlight.admit(0));
          if (fits instanceof Failure error) {
            return new Admission.Decided<>(error);
          }
          addEntries.accept(proposals);
          return new Admission.Proposed<>();
        },
        done);
  }

  /**
   * Makes a decision and proposes its entries before any other decision can be made.
   *
   * @param decision runs under both locks and adds the entries to propose
   * @param done receives the result here if it is decided, and otherwise from the proposal
   */
  private <T> void proposeInOrder(
      Function<List<Proposal>, Admission<T>> decision, Consumer<T> done) {
    List<Proposal> proposals = new ArrayList<>(1);
    Callbacks callbacks = new Callbacks();
    orderLock.lock();
    try {
      synchronized (stateLock) {
        Admission<T> admission = decision.apply(proposals);
        inFlight.add(proposals);
        if (admission instanceof Admission.Decided<T> decided) {
          callbacks.add(done, decided.result());
        }
      }
      failedWhileProposing = callbacks;
      proposals.forEach(this::propose);
    } finally {
      orderLock.unlock();
    }
    callbacks.run();
  }

  private AppendResult rejected(Failure error) {
    metrics.produceErrors(error.code()).increment();
    return AppendResult.failed(error);
  }

  /**
   * Checks leadership, the producer's sequence, the topic's rules and capacity. Runs under both
   * locks.
   *
   * @param proposals receives the entries to propose, in order
   */
  private Admission<AppendResult> admit(
      ByteBuffer batch,
      AppendOptions options,
      Consumer<AppendResult> done,
      List<Proposal> proposals) {
    BatchId batchId = BatchId.of(batch, batch.position());
    if (checkState(options.expectedTerm()) instanceof Failure error) {
      return reject(batchId, error);
    }
    if (batchId != null) {
      Decision<Proposal.OfRecords> decision =
          producers.decide(
              batchId, batch, options.resume(), options.maybeStoredSince(environment.clock()));
      if (decision instanceof Decision.Duplicate<Proposal.OfRecords> stored) {
        metrics.duplicates.increment();
        markIfLate();
        return new Admission.Decided<>(AppendResult.ack(stored.baseOffset(), stored.term(), true));
      }
      if (decision instanceof Decision.DuplicatePending<Proposal.OfRecords> pending) {
        return park(pending.original(), done);
      }
      if (decision instanceof Decision.Reject<Proposal.OfRecords> rejection) {
        expireIdleProducers(proposals);
        return reject(batchId, id.error(rejection.code(), "%s", rejection.text()));
      }
    }
    Status fits =
        rules
            .admit(batch, batchId, options)
            .andThen(() -> checkSize(batch))
            .andThen(() -> inFlight.admit(batch.remaining()));
    if (fits instanceof Failure error) {
      return reject(batchId, error);
    }
    addControlEntries(proposals);
    Proposal.OfRecords proposal = new Proposal.OfRecords(this, batch, leaderTerm, batchId, done);
    proposals.add(proposal);
    if (batchId != null) {
      producers.accepted(batchId, proposal);
    }
    return new Admission.Proposed<>();
  }

  /** Also tells the producer table, so that it accepts no later batch ahead of this one. */
  private Admission<AppendResult> reject(@Nullable BatchId batchId, Failure error) {
    if (batchId != null && state != State.NOT_LEADING) {
      producers.rejected(batchId);
    }
    return new Admission.Decided<>(rejected(error));
  }

  private Status checkSize(ByteBuffer entry) {
    String message = "an entry of %s bytes cannot be replicated; the limit is %s, so split it";
    return entry.remaining() <= MAX_ENTRY_BYTES
        ? Status.OK
        : id.error(ErrorCode.RECORD_TOO_LARGE, message, entry.remaining(), MAX_ENTRY_BYTES);
  }

  private Status checkState(long expectedTerm) {
    return switch (state) {
      case NOT_LEADING -> id.notLeader(raft);
      case STOPPED -> requireNonNull(stopReason);
      case TRANSFERRING -> id.error(ErrorCode.NOT_READY, "leadership is being transferred");
      case OPEN ->
          expectedTerm == ANY_TERM || expectedTerm == leaderTerm
              ? checkClock()
              : id.error(ErrorCode.STALE_TERM, "the term is %s, not %s", leaderTerm, expectedTerm);
    };
  }

  /** Entries carry the cluster time, so none is appended before the broker knows it. */
  private Status checkClock() {
    return environment.clock().isSynchronized()
        ? Status.OK
        : id.error(
            ErrorCode.NOT_READY,
            "the broker has restarted, and needs a majority of the brokers to learn the time");
  }

  private Admission<AppendResult> park(Proposal.OfRecords original, Consumer<AppendResult> done) {
    if (original.park(done)) {
      metrics.duplicates.increment();
      return new Admission.Parked<>();
    }
    String reason =
        Proposal.OfRecords.MAX_PARKED + " retries of " + original.id + " are already waiting";
    return new Admission.Decided<>(rejected(id.outcomeUnknown(reason)));
  }

  /** Implements {@link PartitionMaintenance#expireProducers}. */
  public void expireProducers(long idleMillis, Consumer<Status> done) {
    long cutoff = environment.clock().clusterMillis() - idleMillis;
    appendControl(logClock.expiryEntry(cutoff), done);
  }

  /**
   * Expiry normally accompanies an accepted batch. A partition that gets none would keep its idle
   * producers for ever, and with them the memory that other partitions need.
   */
  public void reclaimProducerMemory() {
    proposeInOrder(
        proposals -> {
          if (checkState(ANY_TERM).isOk() && producers.isMemoryScarce()) {
            producers.forgetRejections();
            expireIdleProducers(proposals);
          }
          return new Admission.Proposed<Status>();
        },
        status -> {});
  }

  /** Proposes an expiry if one is due, without a batch to accompany. */
  private void expireIdleProducers(List<Proposal> proposals) {
    boolean due = logClock.expiryDue(expiryCutoff(), producers.oldestLogTime());
    if (due && inFlight.admit(0).isOk()) {
      addControlEntries(proposals);
    }
  }

  /**
   * Returns the log time before which idle producers expire. None expires shortly after a restart:
   * a clock that was set forward looks like a long downtime, and a retry from just before the
   * restart would then be stored twice.
   */
  private long expiryCutoff() {
    if (environment.clock().monotonicMillis() < graceEndMillis) {
      return Long.MIN_VALUE;
    }
    long idleMillis = settings.producerIdleMillis(producers.isMemoryScarce());
    return environment.clock().clusterMillis() - idleMillis;
  }

  /**
   * Marks a retry if some producer has been idle for long enough to expire. After a long downtime,
   * the leader keeps such producers for a while, so that it still recognizes their retries.
   */
  private void markIfLate() {
    if (producers.oldestLogTime() < logClock.applied() - settings.producerIdleMillis(false)) {
      Probe.mark(Mark.LATE_RETRY);
    }
  }

  private void addControlEntries(List<Proposal> proposals) {
    long now = environment.clock().clusterMillis();
    if (logClock.isNewlyAhead(now)) {
      LOG.warn(
          "The log time of {} is {} ms ahead of the cluster, because the log was written under"
              + " another clock. Its TTLs, deduplication and retention pause that long",
          id,
          logClock.applied() - now);
    }
    if (!logClock.timeDue(now)) {
      return;
    }
    proposals.add(new Proposal.OfControl(this, logClock.timeEntry(now), leaderTerm));
    logClock.timeProposed(now);
    long cutoff = expiryCutoff();
    if (logClock.expiryDue(cutoff, producers.oldestLogTime())) {
      proposals.add(new Proposal.OfControl(this, logClock.expiryEntry(cutoff), leaderTerm));
      logClock.expiryProposed();
    }
  }

  private void propose(Proposal proposal) {
    try {
      raft.propose(proposal.batch, proposal.term, proposal);
    } catch (RuntimeException e) {
      environment.fatalErrorHandler().fatal(id + ": propose threw " + e);
      failed(proposal, new ProposalFailure(false, "propose threw " + e));
    }
  }

  /**
   * Acknowledges a committed batch. <b>This is the only place where a new batch is acked.</b>
   *
   * <p>Raft applies an entry only after a majority of replicas has appended it (Raft section 5.3).
   * A replica reports an append only when its log has stored the batch, and with {@code
   * fsync=always} that includes the fsync; see {@code RaftNode}. So an ack means that a majority
   * has the batch on disk. That majority need not include the leader.
   *
   * <p>Followers run this method too. They only update the producer table.
   *
   * @param local the proposal, if this replica made it
   */
  public void acknowledge(
      long index, ByteBuffer batch, long baseOffset, long term, @Nullable ProposalCallback local) {
    BatchId batchId = BatchId.of(batch, batch.position());
    Proposal.OfRecords proposal =
        local instanceof Proposal.OfRecords own && own.sequencer == this ? own : null;
    Callbacks callbacks = new Callbacks();
    synchronized (stateLock) {
      if (batchId != null) {
        Proposal.OfRecords known = producers.applied(batchId, baseOffset, term, logClock.applied());
        if (proposal == null) {
          // The original request got OUTCOME_UNKNOWN, but retries may be waiting.
          proposal = known;
        }
      }
      if (proposal != null) {
        assert proposal != local || proposal.term == term
            : "a proposal commits only in its own term";
        inFlight.applied(proposal, index);
        Consumer<AppendResult> original = proposal.takeFirst();
        if (original != null) {
          metrics.commitLatency.record(
              Platform.current().nanoTime() - proposal.createdNanos, TimeUnit.NANOSECONDS);
          int records = BatchHeader.recordCount(batch, batch.position());
          metrics.topic(id.topicName()).produced().add(records, batch.remaining());
          callbacks.add(original, AppendResult.ack(baseOffset, term, false));
        }
        for (Consumer<AppendResult> retry : proposal.takeParked()) {
          callbacks.add(retry, AppendResult.ack(baseOffset, term, true));
        }
      }
      checkDrained(callbacks);
    }
    callbacks.run();
  }

  public void controlApplied(long index, @Nullable ProposalCallback local) {
    if (local instanceof Proposal own && own.sequencer == this) {
      Callbacks callbacks = new Callbacks();
      synchronized (stateLock) {
        if (inFlight.applied(own, index) && own instanceof Proposal.OfCommand command) {
          callbacks.add(command.done, Status.OK);
        }
        checkDrained(callbacks);
      }
      callbacks.run();
    }
  }

  public void timeApplied(long logTime) {
    synchronized (stateLock) {
      logClock.timeApplied(logTime);
    }
  }

  public void expireApplied(long idleSinceBeforeMillis) {
    synchronized (stateLock) {
      metrics.producersExpired.increment(producers.expire(idleSinceBeforeMillis));
      logClock.expiryApplied();
    }
  }

  /** Frees the capacity of applied entries up to the last one in the local log. */
  public void logWritten(long lastIndex) {
    synchronized (stateLock) {
      inFlight.written(lastIndex);
    }
  }

  void failed(Proposal proposal, ProposalFailure failure) {
    boolean insidePropose = orderLock.isHeldByCurrentThread();
    Callbacks callbacks = insidePropose ? failedWhileProposing : new Callbacks();
    synchronized (stateLock) {
      if (!inFlight.remove(proposal)) {
        return;
      }
      if (proposal instanceof Proposal.OfRecords records) {
        if (records.id != null) {
          producers.failed(records.id, records, failure.certainlyNotAppended());
        }
        failBatch(records, id.proposalFailed(raft, failure), callbacks);
      } else if (proposal instanceof Proposal.OfCommand command) {
        callbacks.add(command.done, id.proposalFailed(raft, failure));
      } else {
        logClock.forgetProposed();
      }
      checkDrained(callbacks);
    }
    if (!insidePropose) {
      callbacks.run();
    }
  }

  @GuardedBy("stateLock")
  private void failBatch(Proposal.OfRecords records, Failure error, Callbacks callbacks) {
    List<Consumer<AppendResult>> waiting = new ArrayList<>(records.takeParked());
    Consumer<AppendResult> original = records.takeFirst();
    if (original != null) {
      waiting.add(0, original);
    }
    waiting.forEach(done -> callbacks.add(done, rejected(error)));
  }

  public void leaderStarted(long term) {
    Callbacks callbacks = new Callbacks();
    synchronized (stateLock) {
      if (state == State.STOPPED) {
        return;
      }
      if (term == leaderTerm) {
        // A transfer failed, and Raft may have rejected some proposals while it ran.
        producers.resumed();
      } else {
        abandonInFlight("a newer term began before its outcome was reported", callbacks);
      }
      leaderTerm = term;
      logClock.forgetProposed();
      graceEndMillis =
          Math.min(
              graceEndMillis,
              environment.clock().monotonicMillis() + settings.producerGraceMillis());
      state = State.OPEN;
    }
    callbacks.run();
  }

  public void leaderStopped(boolean sameTermMayResume) {
    Callbacks callbacks = new Callbacks();
    synchronized (stateLock) {
      if (state != State.STOPPED) {
        state = State.NOT_LEADING;
      }
      if (!sameTermMayResume) {
        clearPendingProducers("leadership was lost", callbacks);
      }
      checkDrained(callbacks);
    }
    callbacks.run();
  }

  /**
   * Rejects new batches and drains those in flight. Otherwise Raft could reject one batch during
   * the transfer and, if the transfer fails, accept the next one in the same term.
   *
   * @return a future that completes when no proposal is in flight or leadership is lost
   */
  public CompletableFuture<Void> closeForTransfer() {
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

  /** Accepts batches again. Only valid if Raft never started the transfer. */
  public void cancelTransfer() {
    synchronized (stateLock) {
      if (state == State.TRANSFERRING) {
        state = State.OPEN;
      }
    }
  }

  /** Fails all pending and future requests. */
  public void stop(Failure reason) {
    Callbacks callbacks = new Callbacks();
    synchronized (stateLock) {
      if (state == State.STOPPED) {
        return;
      }
      stopReason = reason;
      state = State.STOPPED;
      abandonInFlight(reason.message(), callbacks);
      // The remaining entries may never be written, so return their bytes to the shared budget.
      inFlight.written(Long.MAX_VALUE);
      producers.discard();
      checkDrained(callbacks);
    }
    callbacks.run();
  }

  /** Fails all proposals in flight with an unknown outcome. */
  @GuardedBy("stateLock")
  private void abandonInFlight(String reason, Callbacks callbacks) {
    for (Proposal proposal : inFlight.all()) {
      inFlight.remove(proposal);
      if (proposal instanceof Proposal.OfRecords records) {
        failBatch(records, id.outcomeUnknown(reason), callbacks);
      } else if (proposal instanceof Proposal.OfCommand command) {
        callbacks.add(command.done, id.outcomeUnknown(reason));
      }
    }
    clearPendingProducers(reason, callbacks);
  }

  @GuardedBy("stateLock")
  private void clearPendingProducers(String reason, Callbacks callbacks) {
    for (Proposal.OfRecords records : producers.clearPending()) {
      if (!inFlight.contains(records)) {
        // The original request has already failed, so Raft will not notify the waiting retries.
        failBatch(records, id.outcomeUnknown(reason), callbacks);
      }
    }
  }

  @GuardedBy("stateLock")
  private void checkDrained(Callbacks callbacks) {
    if (drained != null && (state != State.TRANSFERRING || inFlight.isEmpty())) {
      callbacks.add(future -> future.complete(null), drained);
      drained = null;
    }
  }

  public void setMaxPartitionBytes(long maxBytes) {
    synchronized (stateLock) {
      inFlight.setMaxPartitionBytes(maxBytes);
    }
  }

  public List<ProducerImage> producers() {
    synchronized (stateLock) {
      return producers.toImage();
    }
  }

  public boolean hasWriteBacklog() {
    synchronized (stateLock) {
      return inFlight.hasWriteBacklog();
    }
  }

  public int inFlightEntries() {
    synchronized (stateLock) {
      return inFlight.entries();
    }
  }
}
