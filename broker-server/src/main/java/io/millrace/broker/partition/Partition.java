package io.millrace.broker.partition;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogPrefix.SegmentStats;
import io.millrace.broker.log.OffsetAndTimestamp;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.state.Barriers;
import io.millrace.broker.state.ConsumerGroupTable;
import io.millrace.broker.state.ControlEntry;
import io.millrace.broker.state.PartitionState;
import io.millrace.broker.state.ProducerTable;
import io.millrace.broker.state.message.CleanPoint;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One replica of a partition. It is the state machine of the partition's Raft group and the entry
 * point for client operations, which only the leader serves.
 *
 * <p>A produce goes {@link #append} → Raft → {@link #apply} → {@code Sequencer.acknowledge}. The
 * Raft log is the partition log, so applying a batch writes nothing. It only computes the batch's
 * offsets for the ack and advances the high watermark.
 *
 * <p>Every replica applies the same entries, and so reaches the same state:
 *
 * <pre>
 * entry                            high watermark    other state
 * 8   3 records of producer 7           100 to 103   producer 7 is at sequence 22
 * 9   a claim by anna, epoch 4                 103   anna owns the partition for her group
 * 10  2 records of producer 7           103 to 105   producer 7 is at sequence 24
 * 11  anna commits offset 103                  105   her group continues at 103
 * 12  a new log start offset, 50               105   offsets below 50 are unreadable
 * </pre>
 *
 * <p>Raft calls the {@link ReplicaStateMachine} methods on its apply thread. All other methods are
 * thread-safe and do not block unless documented. Callbacks run exactly once, on any thread,
 * possibly before the method returns. All state is rebuilt from the checkpoint and the log.
 */
public final class Partition implements ReplicaStateMachine {

  private static final Logger LOG = LoggerFactory.getLogger(Partition.class);

  /**
   * The result of an offset lookup.
   *
   * @param error null on success
   * @param timestampMillis the timestamp of a record found by time, otherwise -1
   */
  public record OffsetResult(PartitionError error, long offset, long timestampMillis) {

    private static OffsetResult of(PartitionError error, long offset) {
      return new OffsetResult(error, error == null ? offset : -1, -1);
    }
  }

  /** A clean point, and an entry at which it was in effect. */
  private record CleanPointAt(CleanPoint point, long index, long term) {}

  private final PartitionId id;
  private final PartitionEnvironment environment;
  private final RaftGroup raft;
  private final PartitionLog log;
  private final PartitionState<Proposal.OfRecords> state;
  private final Sequencer sequencer;
  private final GroupOffsetManager groups;
  private final PartitionExtension extension;
  private final Set<FetchWaiter> waiters = ConcurrentHashMap.newKeySet();
  private final Set<BarrierHold> holdsToCheck = ConcurrentHashMap.newKeySet();
  private final AtomicBoolean retentionInFlight = new AtomicBoolean();
  private volatile PartitionError stopReason;

  // Written by the apply thread and read by all threads.
  private volatile long highWatermark;
  private volatile long logStartOffset;
  private volatile long logTime;
  private volatile long appliedBytes;
  private volatile long leaderTerm;
  private volatile CleanPointAt cleanPoint =
      new CleanPointAt(CleanPoint.getDefaultInstance(), 0, 0);

  // Used only by the apply thread.
  private long appliedTerm;
  private long notifiedHighWatermark;

  /** Creates an empty replica. The caller keeps ownership of the Raft group and the log. */
  public Partition(
      PartitionId id,
      PartitionSettings settings,
      PartitionEnvironment environment,
      RaftGroup raft,
      PartitionLog log) {
    this.id = id;
    this.environment = environment;
    this.raft = raft;
    this.log = log;
    this.state =
        new PartitionState<>(
            new ProducerTable<>(environment.producerMemory().open(id.topicName())),
            new ConsumerGroupTable(environment.offsetMemory()));
    this.sequencer =
        new Sequencer(
            id, settings, environment, raft, state.producers(), log.prefix()::recordBytes);
    this.groups = new GroupOffsetManager(this, state.groups(), sequencer, environment);
    this.extension = environment.extensions().apply(this);
    log.onAppend(this::logAppended);
  }

  // Writes

  /**
   * Appends a record batch and acknowledges it once a majority of replicas has stored it.
   *
   * @param batch a heap buffer with exactly one batch; the partition takes ownership of it
   */
  public void append(ByteBuffer batch, AppendOptions options, Consumer<AppendResult> done) {
    sequencer.append(batch, options, done);
  }

  /**
   * Like {@link #append}, for a batch that a broker built. The record size limit does not apply.
   */
  public void appendTrusted(ByteBuffer batch, Consumer<AppendResult> done) {
    sequencer.appendValid(batch, new AppendOptions(0, false, null), done);
  }

  /**
   * Replicates an entry for {@link PartitionExtension#apply}, if this replica leads in the given
   * term.
   *
   * @param done receives null after the entry is applied, or else the error
   */
  public void appendExtensionEntry(MessageLite entry, long term, Consumer<PartitionError> done) {
    sequencer.appendInTerm(ControlBatch.encode(ControlType.QUEUE, entry), term, done);
  }

  /**
   * Deletes the records below an offset on all replicas.
   *
   * @param done receives null on success
   */
  public void deleteRecords(long beforeOffset, Consumer<PartitionError> done) {
    PartitionError error = checkLeader();
    long end = highWatermark;
    if (error == null && beforeOffset < 0) {
      error = id.error(ErrorCode.MALFORMED_REQUEST, "offset %s is negative", beforeOffset);
    } else if (error == null && beforeOffset > end) {
      latestOffset()
          .thenAccept(
              latest -> {
                if (latest.error() != null) {
                  Callbacks.run(done, latest.error());
                } else if (beforeOffset > latest.offset()) {
                  Callbacks.run(done, aboveHighWatermark(beforeOffset, latest.offset()));
                } else {
                  deleteRecords(beforeOffset, done); // The high watermark has just advanced.
                }
              });
      return;
    }
    if (error != null || beforeOffset <= logStartOffset) {
      Callbacks.run(done, error);
    } else {
      sequencer.moveLogStart(
          beforeOffset,
          failure -> {
            if (failure == null) {
              environment
                  .events()
                  .add(
                      EventLog.Kind.ADMIN,
                      "Deleted the records of %s before offset %s",
                      id,
                      beforeOffset);
            }
            done.accept(failure);
          });
    }
  }

  /** On the leader, advances the log start offset past the records that the policy has expired. */
  public void applyRetention(RetentionPolicy policy) {
    // Without quorum contact, the other brokers cannot reveal that the local clock is wrong.
    if (policy.isUnlimited() || leaderTerm == 0 || !raft.hasQuorumContact()) {
      return;
    }
    // Read in this order, so that the log time covers every committed record in the segments.
    List<SegmentStats> segments = log.prefix().segments();
    long end = highWatermark;
    long newestTime = logTime;
    long from = logStartOffset();
    long now = environment.clock().millisForAge(policy.millis());
    long to =
        policy.logStartOffset(
            segments, from, Math.min(end, extension.retainFrom()), newestTime, now);
    if (to > from && retentionInFlight.compareAndSet(false, true)) {
      sequencer.moveLogStart(
          to,
          error -> {
            retentionInFlight.set(false);
            logIfFailed(error);
          });
    }
  }

  /**
   * Forgets the producers that have been idle for the given time, on all replicas. A retry of a
   * forgotten producer is no longer recognized; see docs/decisions/0011-producer-expiry.md.
   *
   * @param done receives null on success
   */
  public void expireProducers(long idleMillis, Consumer<PartitionError> done) {
    if (idleMillis < 0) {
      String message = "the idle time of %s ms is negative";
      Callbacks.run(done, id.error(ErrorCode.MALFORMED_REQUEST, message, idleMillis));
    } else {
      sequencer.expireProducers(idleMillis, done);
    }
  }

  /** On the leader, expires idle producers if memory is scarce. Call it periodically. */
  public void reclaimProducerMemory() {
    if (leaderTerm != 0) {
      sequencer.reclaimProducerMemory();
    }
  }

  /** On the leader, appends a barrier. The caller repeats this until {@link #barriers} has it. */
  public void appendBarrier(int partitionCount) {
    sequencer.appendBarrier(partitionCount, this::logIfFailed);
  }

  /** On the leader, appends an entry that has no effect. */
  public void appendNoOp() {
    sequencer.moveLogStart(logStartOffset, this::logIfFailed);
  }

  /**
   * On the leader, advances the replicated log start offset to the first offset in the local log.
   */
  public void replicateLocalLogStart() {
    sequencer.moveLogStart(log.firstStoredOffset(), this::logIfFailed);
  }

  /** On the leader, tells all replicas to compact up to a point at or below the high watermark. */
  public void proposeCleanPoint(CleanPoint point) {
    sequencer.proposeCleanPoint(point, this::logIfFailed);
  }

  /** Sets whether records without a key are rejected, as they are on a compacted topic. */
  public void requireKeys(boolean required) {
    sequencer.requireKeys(required);
  }

  private void logIfFailed(PartitionError error) {
    if (error != null) {
      LOG.debug("Did not append a control entry to {}", error.message());
    }
  }

  /** Sets the size in bytes above which appends are rejected. 0 means unlimited. */
  public void setMaxBytes(long maxBytes) {
    sequencer.setMaxPartitionBytes(maxBytes);
  }

  /** Sets the size limit for new records. Stored ones stay readable, whatever their size. */
  public void setMaxRecordBytes(int maxBytes) {
    sequencer.setMaxRecordBytes(maxBytes);
  }

  // Reads

  /** Returns the log start offset, or an error if this replica is not the leader. */
  public OffsetResult earliestOffset() {
    return OffsetResult.of(checkLeader(), logStartOffset());
  }

  /**
   * Returns the high watermark, once {@link #confirmLeader} has succeeded. It is above every record
   * acknowledged before this call.
   */
  public CompletableFuture<OffsetResult> latestOffset() {
    return confirmLeader().thenApply(error -> OffsetResult.of(error, highWatermark));
  }

  /** Returns the offset after the last committed record of a term or any earlier one. */
  public CompletableFuture<OffsetResult> endOffsetOfTerm(long term) {
    return latestOffset()
        .thenApply(
            latest ->
                OffsetResult.of(
                    latest.error(), Math.min(latest.offset(), log.endOffsetOfTerm(term))));
  }

  /**
   * Returns the first record with a timestamp at or after the given one, or the latest offset if
   * there is none. Reads files before it returns, so it must not run on an event loop.
   */
  public CompletableFuture<OffsetResult> offsetForTimestamp(long timestampMillis) {
    long term = leaderTerm;
    long end = highWatermark;
    OffsetResult result = search(timestampMillis);
    // Records that arrive during the confirmation were not searched, so they must not be skipped.
    return result != null
        ? CompletableFuture.completedFuture(result)
        : confirmLeader(term).thenApply(error -> OffsetResult.of(error, end));
  }

  /** Returns null if no record has a timestamp at or after the given one. */
  private OffsetResult search(long timestampMillis) {
    PartitionError error = checkLeader();
    if (error != null) {
      return OffsetResult.of(error, -1);
    }
    try {
      OffsetAndTimestamp found =
          log.offsetForTimestamp(timestampMillis, logStartOffset(), readableEnd());
      return found == null ? null : new OffsetResult(null, found.offset(), found.timestampMillis());
    } catch (IOException e) {
      return OffsetResult.of(id.error(ErrorCode.STORAGE_ERROR, "cannot search the log: %s", e), -1);
    } catch (CorruptLogException e) {
      return OffsetResult.of(readFailed(logStartOffset(), e), -1);
    }
  }

  /**
   * Checks a fetch position. The term of the client's last batch reveals truncation, as the leader
   * epoch does in KIP-320. That needs no quorum, because a leader has every entry committed in
   * earlier terms (Raft section 5.4).
   *
   * @param confirmed whether {@link #confirmLeader} has succeeded since the fetch arrived. If not,
   *     a position above the high watermark may be valid on a newer leader. The error is then
   *     retriable, because {@code OFFSET_OUT_OF_RANGE} would make a consumer reset its position.
   */
  ReadCheck checkRead(long position, long lastFetchedTerm, boolean confirmed) {
    PartitionError error = checkLeader();
    if (error != null) {
      return new ReadCheck.Failed(error);
    }
    long term = leaderTerm;
    long start = logStartOffset();
    long end = highWatermark;
    if (position < start) {
      String message = "offset %s is below the log start offset %s";
      return new ReadCheck.Failed(
          id.error(ErrorCode.OFFSET_OUT_OF_RANGE, message, position, start),
          position < 0 ? -1 : start);
    }
    if (lastFetchedTerm > term) {
      String message = "the client has seen term %s, but this leader is in term %s";
      return new ReadCheck.Failed(id.error(ErrorCode.NOT_LEADER, message, lastFetchedTerm, term));
    }
    if (lastFetchedTerm > 0 && lastFetchedTerm < term) {
      long endOfTerm = Math.min(end, log.endOffsetOfTerm(lastFetchedTerm));
      if (endOfTerm < position) {
        long first = Math.max(endOfTerm, start);
        String message = "records %s to %s were truncated after the client read them; seek to %s";
        return new ReadCheck.Failed(
            id.error(ErrorCode.LOG_TRUNCATED, message, first, position - 1, first), first);
      }
    }
    if (position > end) {
      return new ReadCheck.Failed(confirmed ? aboveHighWatermark(position, end) : unconfirmed());
    }
    long readableEnd = Math.min(end, log.logEndOffset());
    return position < readableEnd ? new ReadCheck.Ready(readableEnd) : new ReadCheck.Wait();
  }

  private PartitionError aboveHighWatermark(long offset, long end) {
    String message = "offset %s is above the high watermark %s";
    return id.error(ErrorCode.OFFSET_OUT_OF_RANGE, message, offset, end);
  }

  /** Describes a failed read, and starts a repair if corruption caused it. */
  public PartitionError readFailed(long offset, Exception cause) {
    if (cause instanceof CorruptLogException corruption) {
      raft.reportCorruption(corruption);
    }
    return id.error(ErrorCode.STORAGE_ERROR, "cannot read offset %s: %s", offset, cause);
  }

  /** Returns null if this replica considers itself the leader, or else the error for clients. */
  public PartitionError checkLeader() {
    if (stopReason != null) {
      return stopReason;
    }
    // Ask Raft too, because the apply thread may be blocked on the disk and miss a step-down.
    return leaderTerm == 0 || !raft.isLeader() ? PartitionError.notLeader(id, raft) : null;
  }

  /**
   * Like {@link #checkLeader}, but also fails while a majority appears to be down. It suits
   * statistics and requests that take effect through the log, but does not rule out stale reads.
   */
  public PartitionError checkQuorumContact() {
    return raft.hasQuorumContact() ? checkLeader() : unconfirmed();
  }

  /**
   * Asks a majority whether it still follows this leader ({@link RaftGroup#confirmLeadership}).
   * State that is read after a success includes every write acknowledged before this call. Without
   * the round, a leader that does not know that it was deposed would report old state as current:
   *
   * <pre>
   * broker 1   leads with high watermark 10, and is isolated
   * broker 2   is elected, and acknowledges offset 10
   * broker 1   reports 10 as the latest offset, so a reader that stops there misses the record
   * </pre>
   *
   * @return null on success, or else the error for clients. Dependent actions must not block.
   */
  public CompletableFuture<PartitionError> confirmLeader() {
    return confirmLeader(leaderTerm);
  }

  private CompletableFuture<PartitionError> confirmLeader(long term) {
    PartitionError error = checkLeader();
    return error != null
        ? CompletableFuture.completedFuture(error)
        : raft.confirmLeadership()
            .thenApply(confirmed -> confirmed != 0 && confirmed == term ? null : unconfirmed());
  }

  private PartitionError unconfirmed() {
    PartitionError error = checkLeader();
    if (error != null) {
      return error;
    }
    return id.error(
        ErrorCode.NOT_READY,
        "the leader has no contact with a majority, so its offsets may be stale");
  }

  void addWaiter(FetchWaiter waiter) {
    waiters.add(waiter);
  }

  void removeWaiter(FetchWaiter waiter) {
    waiters.remove(waiter);
  }

  void wakeFetches() {
    waiters.forEach(FetchWaiter::stateChanged);
  }

  int waiterCount() {
    return waiters.size();
  }

  // Raft state machine

  @Override
  public void apply(long index, long term, ByteBuffer batch, ProposalCallback local) {
    appliedTerm = term;
    if (BatchHeader.isControl(batch, batch.position())) {
      applyControl(index, ControlEntry.decode(batch), local);
    } else {
      applyRecords(index, term, batch, local);
    }
  }

  private void applyRecords(long index, long term, ByteBuffer batch, ProposalCallback local) {
    long baseOffset = state.append(BatchHeader.recordCount(batch, batch.position()));
    // Advance the high watermark first, so that a fetch woken by minBytes, or sent after the ack,
    // sees the records.
    highWatermark = state.nextOffset();
    appliedBytes = appliedBytes + batch.remaining();
    sequencer.acknowledge(index, batch, baseOffset, term, local);
  }

  private void applyControl(long index, ControlEntry entry, ProposalCallback local) {
    if (entry instanceof ControlEntry.Time time) {
      state.advanceLogTime(time.logTimeMillis());
      publishLogTime();
    } else if (entry instanceof ControlEntry.Groups batch) {
      if (groups.applied(batch.commands(), state.apply(batch.commands()), local)) {
        // Fail waiting fetches whose claim is now fenced.
        wakeFetches();
      }
    } else if (entry instanceof ControlEntry.Extension opaque) {
      extension.apply(opaque.value());
    } else if (entry instanceof ControlEntry.LogStart moved) {
      state.advanceLogStart(moved.logStartOffset());
      environment.metrics().recordsRemoved.increment(state.logStartOffset() - logStartOffset);
      logStartOffset = state.logStartOffset();
    } else if (entry instanceof ControlEntry.Barrier barrier) {
      state.addBarrier(barrier.partitionCount());
      sequencer.barrierApplied(barriers().newest());
    } else if (entry instanceof ControlEntry.Clean clean) {
      state.advanceCleanPoint(clean.point());
      cleanPoint = new CleanPointAt(state.cleanPoint(), index, appliedTerm);
    } else if (entry instanceof ControlEntry.ProducerExpire expire) {
      sequencer.expireApplied(expire.idleSinceBeforeMillis());
    }
    sequencer.controlApplied(index, local);
  }

  private void publishLogTime() {
    logTime = state.logTime();
    sequencer.timeApplied(logTime);
    groups.timeApplied(state.nextOffset(), logTime);
  }

  @Override
  public void applyBatchEnd(long lastIndex) {
    verifyLogEndOffset(lastIndex);
    if (highWatermark != notifiedHighWatermark) {
      notifiedHighWatermark = highWatermark;
      waiters.forEach(FetchWaiter::dataArrived);
      extension.recordsArrived();
    }
  }

  /** Checks that the log and the state machine agree on offsets, if both end at the same entry. */
  private void verifyLogEndOffset(long lastIndex) {
    long logEndOffset = log.logEndOffset();
    // The second read of the log end offset detects a concurrent append.
    boolean comparable =
        log.lastIndex() == lastIndex
            && log.termAt(lastIndex) == appliedTerm
            && log.logEndOffset() == logEndOffset;
    if (comparable && logEndOffset != state.nextOffset()) {
      String message =
          "%s: after entry %s the state machine is at offset %s, but the log ends at %s"
              .formatted(id, lastIndex, state.nextOffset(), logEndOffset);
      environment.fatalErrorHandler().fatal(message);
      throw new IllegalStateException(message);
    }
  }

  /** Followers can commit records before the leader writes them. Fetches wait for that write. */
  private void logAppended(long baseOffset) {
    if (baseOffset < highWatermark) {
      extension.recordsArrived();
      wakeFetches();
    }
  }

  @Override
  public void logWritten(long lastIndex) {
    sequencer.logWritten(lastIndex);
  }

  @Override
  public void leaderStarted(long term) {
    sequencer.leaderStarted(term);
    leaderTerm = term;
    extension.leadershipChanged();
    wakeFetches();
  }

  @Override
  public void leaderStopped(boolean sameTermMayResume) {
    leaderTerm = 0;
    sequencer.leaderStopped(sameTermMayResume);
    extension.leadershipChanged();
    wakeFetches();
  }

  @Override
  public void leaderChanged(int leaderBrokerId, long term) {
    // Leader hints are read from the Raft group when they are needed.
  }

  @Override
  public ByteString checkpoint() {
    return state.toImage(extension.checkpoint());
  }

  @Override
  public void restore(ByteString image, long index, long term) {
    if (highWatermark != 0 || state.logTime() != 0) {
      throw new IllegalStateException(id + ": cannot restore after entries were applied");
    }
    extension.restore(state.restore(image));
    cleanPoint = new CleanPointAt(state.cleanPoint(), index, term);
    sequencer.barrierApplied(barriers().newest());
    appliedTerm = term;
    highWatermark = state.nextOffset();
    notifiedHighWatermark = highWatermark;
    logStartOffset = state.logStartOffset();
    publishLogTime();
  }

  @Override
  public boolean isValidLogStart(long offset) {
    return offset <= logStartOffset;
  }

  @Override
  public void failed(String reason) {
    stop(id.error(ErrorCode.STORAGE_ERROR, "the replica stopped: %s", reason));
  }

  // Lifecycle

  /**
   * Rejects new batches until leadership starts again. Call this before a leadership transfer.
   *
   * @return a future that completes when no proposal is in flight or leadership is lost
   */
  public CompletableFuture<Void> closeForTransfer() {
    return sequencer.closeForTransfer();
  }

  /** Undoes {@link #closeForTransfer}. Only valid if Raft never started the transfer. */
  public void cancelTransfer() {
    sequencer.cancelTransfer();
  }

  /** Fails all pending and future requests because the broker is shutting down. */
  public void shutDown() {
    stop(id.error(ErrorCode.SHUTTING_DOWN, "the broker is shutting down"));
  }

  /** Fails all pending and future requests because the replica was deleted or reassigned. */
  public void removed() {
    stop(id.error(ErrorCode.UNKNOWN_PARTITION, "the partition is no longer on this broker"));
  }

  private void stop(PartitionError reason) {
    if (stopReason == null) {
      stopReason = reason;
    }
    sequencer.stop(reason);
    groups.stop();
    extension.stop();
    wakeFetches();
  }

  // Accessors

  public PartitionId id() {
    return id;
  }

  public Barriers barriers() {
    return state.barriers();
  }

  /** Returns the live set of holds that await a check. The checker removes them. */
  public Set<BarrierHold> holdsToCheck() {
    return holdsToCheck;
  }

  public PartitionExtension extension() {
    return extension;
  }

  public GroupOffsetManager groups() {
    return groups;
  }

  public PartitionLog log() {
    return log;
  }

  /** Returns the durability that an ack from this partition promises. */
  public FsyncPolicy fsyncPolicy() {
    return log.config().fsync();
  }

  /** Returns the policy to report for a stored record, which may be older than the current one. */
  public FsyncPolicy fsyncPolicyAt(long offset) {
    return log.fsyncPolicyAt(offset);
  }

  /** Returns true if this leader cannot commit its proposals because too many disks are full. */
  public boolean isBlockedByFullDisks() {
    return leaderTerm != 0 && sequencer.inFlightEntries() > 0 && !raft.votersLowOnSpace().isEmpty();
  }

  /**
   * Returns the latest clean point, or null until its entry is written locally. Until then, the
   * local log may still hold uncommitted records below the point.
   */
  public CleanPoint cleanPoint() {
    CleanPointAt at = cleanPoint;
    return at.index < log.firstIndex() || log.termAt(at.index) == at.term ? at.point : null;
  }

  /** Returns the first readable offset. */
  public long logStartOffset() {
    return Math.max(logStartOffset, log.firstStoredOffset());
  }

  /** Returns the offset after the last committed record that this replica has applied. */
  public long highWatermark() {
    return highWatermark;
  }

  /** Returns the offset after the last record that is both committed and written locally. */
  public long readableEnd() {
    return Math.min(highWatermark, log.logEndOffset());
  }

  /** Returns the term in which this replica serves as the leader, or 0 if it does not. */
  public long leaderTerm() {
    return leaderTerm;
  }

  /** Returns the time of the last applied TIME entry, or 0 if there is none. */
  public long logTime() {
    return logTime;
  }

  /** Returns the total size of the record batches applied since this replica started. */
  long appliedBytes() {
    return appliedBytes;
  }
}
