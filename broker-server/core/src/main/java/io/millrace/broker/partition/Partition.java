package io.millrace.broker.partition;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.broker.partition.append.AppendRules;
import io.millrace.broker.partition.append.Proposal;
import io.millrace.broker.partition.append.Sequencer;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.common.PartitionTransactions;
import io.millrace.broker.partition.common.PartitionView;
import io.millrace.broker.partition.growth.BarrierGates;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.message.ProducerImage;
import io.millrace.broker.partition.offsets.GroupOffsetManager;
import io.millrace.broker.partition.read.FetchWaiter;
import io.millrace.broker.partition.read.OffsetLookup;
import io.millrace.broker.partition.read.PartitionReader;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.ConsumerGroupTable;
import io.millrace.broker.partition.state.ControlEntry;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.broker.partition.state.PartitionState;
import io.millrace.broker.partition.state.ProducerMemory;
import io.millrace.broker.partition.state.ProducerTable;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One replica of a partition. It is the state machine of the partition's Raft group and the entry
 * point for client operations, which only the leader serves.
 *
 * <p>A produce goes {@link #append} → Raft → {@link #apply} → {@code Sequencer.acknowledge}. The
 * Raft log is the partition log, so applying a batch writes nothing. It only computes the batch's
 * offsets for the ack and advances the high watermark. A fetch goes through the {@link #reader}.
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
 * <p>A first reader can skip the parts around that path: {@link #rules}, {@link #barrierGates},
 * {@link #maintenance}, {@link #extension}, {@link #transactions} and {@link #offsets}.
 *
 * <p>Raft calls the {@link ReplicaStateMachine} methods on its apply thread. All other methods are
 * thread-safe and do not block unless documented. Callbacks run exactly once, on any thread,
 * possibly before the method returns. All state is rebuilt from the checkpoint and the log.
 */
public final class Partition implements PartitionView, ReplicaStateMachine {

  private final PartitionId id;
  private final PartitionEnvironment environment;
  private final RaftGroup raft;
  private final PartitionLog log;
  private final PartitionState<Proposal.OfRecords> state;
  private final Sequencer sequencer;
  private final GroupOffsetManager groups;
  private final AppendRules rules;
  private final BarrierGates barrierGates;
  private final PartitionMaintenance maintenance;
  private final Map<ControlType, PartitionExtension> extensions;
  private final PartitionTransactions transactions;
  private final List<Quota> quotas = new CopyOnWriteArrayList<>();
  private final Set<FetchWaiter> waiters = ConcurrentHashMap.newKeySet();
  private volatile @Nullable Failure stopReason;

  // Written by the apply thread and read by all threads.
  private volatile long highWatermark;
  private volatile long logStartOffset;
  private volatile long logTime;
  private volatile long appliedBytes;
  private volatile long leaderTerm;

  // Used only by the apply thread.
  private long appliedTerm;
  private long notifiedHighWatermark;

  /**
   * Creates an empty replica. The caller keeps ownership of the Raft group and the log.
   *
   * @param modules creates the state of each module for a replica, by the type of its entries
   */
  public Partition(
      PartitionId id,
      PartitionSettings settings,
      PartitionEnvironment environment,
      RaftGroup raft,
      PartitionLog log,
      Function<Partition, Map<ControlType, PartitionExtension>> modules) {
    this.id = id;
    this.environment = environment;
    this.raft = raft;
    this.log = log;
    this.state =
        new PartitionState<>(
            new ProducerTable<>(
                new ProducerMemory(
                    viewOf(environment.producerMemory()),
                    environment.producerOwners().get(),
                    id.topicName())),
            new ConsumerGroupTable(viewOf(environment.offsetMemory())));
    this.extensions = modules.apply(this);
    this.transactions =
        (PartitionTransactions) requireNonNull(extensions.get(ControlType.TRANSACTION));
    this.rules =
        new AppendRules(
            id, environment.clock(), settings.maxRecordBytes(), state::barriers, transactions);
    this.barrierGates = new BarrierGates(state::barriers, this::highWatermark, this::wakeFetches);
    this.sequencer =
        new Sequencer(
            id, settings, environment, raft, rules, state.producers(), log.prefix()::readableBytes);
    this.groups = new GroupOffsetManager(this, state.groups(), sequencer, environment);
    this.maintenance = new PartitionMaintenance(this, sequencer, raft, environment);
    log.onAppend(this::logAppended);
  }

  /**
   * Returns a view of a broker's quota whose charges count against this partition's current leader.
   * Call it only while the partition and its extensions are being created.
   */
  public Quota viewOf(Quota quota) {
    Quota view = quota.forReplica();
    quotas.add(view);
    return view;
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
   * Like {@link #append}, for a batch that a broker has built or has validated already. The caller
   * must have checked its size against the topic's limit.
   */
  public void appendTrusted(ByteBuffer batch, AppendOptions options, Consumer<AppendResult> done) {
    sequencer.appendValid(batch, options, done);
  }

  /** Returns the budget that all batches on their way into a log share on this broker. */
  public ByteBudget appendBudget() {
    return environment.appendBudget();
  }

  /**
   * Replicates an entry for {@link PartitionExtension#apply}, if this replica leads in the given
   * term.
   *
   * @param done receives OK after the entry is applied, or else the error
   */
  public void appendExtensionEntry(
      ControlType type, MessageLite entry, long term, Consumer<Status> done) {
    sequencer.appendInTerm(ControlBatch.encode(type, entry), term, done);
  }

  /** Sets the size in bytes above which appends are rejected. 0 means unlimited. */
  public void setMaxBytes(long maxBytes) {
    sequencer.setMaxPartitionBytes(maxBytes);
  }

  // Reads

  public PartitionReader reader() {
    return new PartitionReader(this, groups);
  }

  @Override
  public Failure readFailed(long offset, Exception cause) {
    if (cause instanceof CorruptLogException corruption) {
      raft.reportCorruption(corruption);
    }
    return id.error(ErrorCode.STORAGE_ERROR, "cannot read offset %s: %s", offset, cause);
  }

  @Override
  public Status checkLeader() {
    if (stopReason != null) {
      return stopReason;
    }
    // Ask Raft too, because the apply thread may be blocked on the disk and miss a step-down.
    return leaderTerm == 0 || !raft.isLeader() ? id.notLeader(raft) : Status.OK;
  }

  @Override
  public Status checkQuorumContact() {
    return raft.hasQuorumContact() ? checkLeader() : unconfirmed();
  }

  @Override
  public CompletableFuture<Status> confirmLeader() {
    return confirmLeader(leaderTerm);
  }

  @Override
  public CompletableFuture<Status> confirmLeader(long term) {
    if (checkLeader() instanceof Failure error) {
      return CompletableFuture.completedFuture(error);
    }
    return raft.confirmLeadership()
        .thenApply(confirmed -> confirmed != 0 && confirmed == term ? Status.OK : unconfirmed());
  }

  @Override
  public Failure unconfirmed() {
    if (checkLeader() instanceof Failure error) {
      return error;
    }
    return id.error(
        ErrorCode.NOT_READY,
        "the leader has no contact with a majority, so its offsets may be stale");
  }

  public void addWaiter(FetchWaiter waiter) {
    waiters.add(waiter);
  }

  public void removeWaiter(FetchWaiter waiter) {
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
  public void apply(long index, long term, ByteBuffer batch, @Nullable ProposalCallback local) {
    appliedTerm = term;
    if (BatchHeader.isControl(batch, batch.position())) {
      applyControl(index, ControlEntry.decode(batch), local);
    } else {
      applyRecords(index, term, batch, local);
    }
  }

  private void applyRecords(
      long index, long term, ByteBuffer batch, @Nullable ProposalCallback local) {
    long baseOffset = state.append(BatchHeader.recordCount(batch, batch.position()));
    assert baseOffset == highWatermark : "offsets have neither gaps nor overlaps";
    if (BatchHeader.isTransactional(batch, batch.position())) {
      BatchId batchId = requireNonNull(BatchId.of(batch, batch.position()));
      transactions.applyBatch(batchId, baseOffset, state.nextOffset());
    }
    // Advance the high watermark first, so that a fetch woken by minBytes, or sent after the ack,
    // sees the records.
    highWatermark = state.nextOffset();
    appliedBytes = appliedBytes + batch.remaining();
    sequencer.acknowledge(index, batch, baseOffset, term, local);
  }

  private void applyControl(long index, ControlEntry entry, @Nullable ProposalCallback local) {
    if (entry instanceof ControlEntry.Time time) {
      state.advanceLogTime(time.logTimeMillis());
      publishLogTime();
    } else if (entry instanceof ControlEntry.Groups batch) {
      var outcomes = batch.commands().stream().map(this::applyGroupCommand).toList();
      if (groups.applied(batch.commands(), outcomes, local)) {
        // Fail waiting fetches whose claim is now fenced.
        wakeFetches();
      }
    } else if (entry instanceof ControlEntry.Extension opaque) {
      extension(opaque.type()).apply(opaque.value());
    } else if (entry instanceof ControlEntry.LogStart moved) {
      state.advanceLogStart(moved.logStartOffset());
      environment.metrics().recordsRemoved.increment(state.logStartOffset() - logStartOffset);
      logStartOffset = state.logStartOffset();
      transactions.applyLogStart(logStartOffset);
    } else if (entry instanceof ControlEntry.Barrier barrier) {
      state.addBarrier(barrier.partitionCount(), barrier.seal());
    } else if (entry instanceof ControlEntry.Clean clean) {
      state.advanceCleanPoint(clean.point());
      maintenance.cleanPointApplied(state.cleanPoint(), index, appliedTerm);
    } else if (entry instanceof ControlEntry.ProducerExpire expire) {
      sequencer.expireApplied(expire.idleSinceBeforeMillis());
    }
    sequencer.controlApplied(index, local);
  }

  private GroupOutcome applyGroupCommand(GroupCommand command) {
    // Every replica must get the same outcome, so ignore where the local files start.
    long stable = lastStableOffset(replicatedLogStartOffset());
    return transactions.applyGroupCommand(command, state.apply(command, stable));
  }

  private void publishLogTime() {
    logTime = state.logTime();
    sequencer.timeApplied(logTime);
    groups.timeApplied(state.nextOffset(), logTime);
  }

  @Override
  public void entriesApplied(long lastIndex) {
    verifyLogEndOffset(lastIndex);
    assert highWatermark >= notifiedHighWatermark : "the high watermark never decreases";
    assert logStartOffset <= highWatermark : "only committed records are deleted";
    if (highWatermark != notifiedHighWatermark) {
      notifiedHighWatermark = highWatermark;
      waiters.forEach(FetchWaiter::dataArrived);
      extensions.values().forEach(PartitionExtension::recordsArrived);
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

  /**
   * Wakes the readers if the records just written are already committed. That happens when the
   * followers form a majority before the leader has written them.
   */
  private void logAppended(long baseOffset) {
    if (baseOffset < highWatermark) {
      wakeReaders();
    }
  }

  /** Tells fetches and queues that records below the high watermark have become readable. */
  public void wakeReaders() {
    extensions.values().forEach(PartitionExtension::recordsArrived);
    wakeFetches();
  }

  @Override
  public void logWritten(long lastIndex) {
    sequencer.logWritten(lastIndex);
  }

  @Override
  public boolean hasWriteBacklog() {
    return sequencer.hasWriteBacklog();
  }

  @Override
  public void leaderStarted(long term) {
    quotas.forEach(quota -> quota.setLeader(Quota.THIS_BROKER));
    sequencer.leaderStarted(term);
    leaderTerm = term;
    extensions.values().forEach(PartitionExtension::leadershipChanged);
    wakeFetches();
  }

  @Override
  public void leaderStopped(boolean sameTermMayResume) {
    leaderTerm = 0;
    sequencer.leaderStopped(sameTermMayResume);
    extensions.values().forEach(PartitionExtension::leadershipChanged);
    wakeFetches();
  }

  @Override
  public void leaderChanged(int leaderBrokerId, long term) {
    if (leaderBrokerId != 0) { // During an election, the state stays in the last leader's share.
      quotas.forEach(quota -> quota.setLeader(leaderBrokerId));
    }
  }

  @Override
  public ByteString checkpoint() {
    return state.toImage(type -> extension(type).checkpoint());
  }

  @Override
  public void restore(ByteString image, long index, long term) {
    if (highWatermark != 0 || state.logTime() != 0) {
      throw new IllegalStateException(id + ": cannot restore after entries were applied");
    }
    for (var stored : state.restore(image).entrySet()) {
      if (!stored.getValue().isEmpty()) {
        extension(stored.getKey()).restore(stored.getValue());
      }
    }
    maintenance.cleanPointApplied(state.cleanPoint(), index, term);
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

  /** Returns whether this replica leads, and has proposed entries that are not yet applied. */
  public boolean hasProposalsInFlight() {
    return leaderTerm != 0 && sequencer.inFlightEntries() > 0;
  }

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

  private void stop(Failure reason) {
    if (stopReason == null) {
      stopReason = reason;
    }
    sequencer.stop(reason);
    groups.stop();
    extensions.values().forEach(PartitionExtension::stop);
    wakeFetches();
  }

  // Accessors

  @Override
  public PartitionId id() {
    return id;
  }

  public OffsetLookup offsets() {
    return new OffsetLookup(this);
  }

  public AppendRules rules() {
    return rules;
  }

  @Override
  public BarrierGates barrierGates() {
    return barrierGates;
  }

  public PartitionMaintenance maintenance() {
    return maintenance;
  }

  /** Returns the state of the module that owns a type of entry. */
  public PartitionExtension extension(ControlType type) {
    return requireNonNull(extensions.get(type));
  }

  @Override
  public PartitionTransactions transactions() {
    return transactions;
  }

  /** Returns a copy of what this replica remembers of each idempotent producer. */
  public List<ProducerImage> producers() {
    return sequencer.producers();
  }

  public GroupOffsetManager groups() {
    return groups;
  }

  @Override
  public PartitionLog log() {
    return log;
  }

  /** Returns the durability that an ack from this partition promises. */
  public FsyncPolicy fsyncPolicy() {
    return log.config().fsync();
  }

  /**
   * Returns the fsync policy that is certain for a stored record. A record from before a change to
   * a stronger policy may have skipped its fsync, so the ack of its retry must not promise one.
   */
  public FsyncPolicy fsyncPolicyAt(long offset) {
    return log.fsyncPolicyAt(offset);
  }

  /** Returns true if this leader cannot commit its proposals because too many disks are full. */
  public boolean isBlockedByFullDisks() {
    return hasProposalsInFlight() && !raft.votersLowOnSpace().isEmpty();
  }

  @Override
  public long logStartOffset() {
    return Math.max(logStartOffset, log.firstStoredOffset());
  }

  /** Returns the log start offset that the replicas have agreed on. */
  public long replicatedLogStartOffset() {
    return logStartOffset;
  }

  @Override
  public long highWatermark() {
    return highWatermark;
  }

  @Override
  public long lastStableOffset() {
    return lastStableOffset(logStartOffset());
  }

  private long lastStableOffset(long start) {
    // Read in this order, because a batch joins its transaction before the high watermark moves.
    long end = highWatermark;
    return Math.min(end, Math.max(start, transactions.firstOpenOffset()));
  }

  @Override
  public long readableEnd() {
    return Math.min(highWatermark, log.logEndOffset());
  }

  @Override
  public long leaderTerm() {
    return leaderTerm;
  }

  @Override
  public long logTime() {
    return logTime;
  }

  /** Returns the total size of the record batches applied since this replica started. */
  public long appliedBytes() {
    return appliedBytes;
  }
}
