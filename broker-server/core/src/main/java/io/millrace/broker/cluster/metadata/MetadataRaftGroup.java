package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.state.MetadataImages;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataParts;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.transition.MetadataTransitions;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlRecord;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The state machine of the metadata Raft group. It applies committed commands to a {@link
 * MetadataState} and publishes the result. An entry that this version cannot read stops the
 * replica.
 *
 * <p>{@link ReplicaStateMachine} methods run on the apply thread. All other methods are thread-safe
 * and non-blocking. Listeners and proposal callbacks run on the apply thread and must not block.
 */
public final class MetadataRaftGroup implements ReplicaStateMachine {

  /** Identifies the second state machine among the modules' field numbers. */
  public static final int SECOND_MACHINE_FIELD = 60;

  private static final Logger LOG = LoggerFactory.getLogger(MetadataRaftGroup.class);

  /** Receives changes. Must not block or throw. */
  public interface Listener {
    /** Called after the state or the leader has changed. */
    void metadataChanged();

    /** Called once for each command that succeeds, with the states before and after it. */
    default void applied(MetadataCommand command, MetadataState before, MetadataState after) {}
  }

  private final List<Listener> listeners = new CopyOnWriteArrayList<>();
  private final Object proposeLock = new Object();
  private volatile @Nullable RaftGroup raft;
  private volatile MetadataState initial = MetadataState.EMPTY;
  private volatile @Nullable SecondStateMachine secondMachine;
  private volatile IntConsumer onUnknownField = field -> {};
  // Written by the apply thread, and reset when the replica restarts.
  private volatile MetadataState applied = MetadataState.EMPTY;
  // The published state. It is ahead of the applied state while a restarted replica replays.
  private volatile MetadataState state = MetadataState.EMPTY;
  private volatile long startedTerm;
  private volatile int leader;
  private volatile Status status = Status.OK;
  // Whether the current apply batch changed the state. Apply thread only.
  private boolean changed;
  // Whether the brokers or this group's members changed since the checkpoint. Apply thread only.
  private boolean membersChanged;

  private static final class Pending implements ProposalCallback {
    final CompletableFuture<ProposalOutcome> outcome = new CompletableFuture<>();

    @Override
    public void failed(ProposalFailure failure) {
      outcome.complete(new ProposalOutcome.Failed(failure));
    }
  }

  /**
   * Prepares for a replay after the replica restarts within this process. {@link #state} keeps its
   * value until the replay catches up, so that existing topics do not disappear.
   */
  public void replicaRestarts() {
    startedTerm = 0;
    leader = 0;
    status = Status.OK;
    applied = initial;
    restoreSecondMachine(0, ByteString.EMPTY);
    notifyListeners();
  }

  /** Sets the Raft group used for proposals. */
  public void attach(RaftGroup raftGroup) {
    raft = raftGroup;
  }

  /** Adds a module's initial part to the metadata. Call this before the replica starts. */
  public void addPart(MetadataPart part) {
    initial = initial.with(part);
    applied = initial;
    state = initial;
  }

  /** Sets the second state machine. Call this before the replica starts. */
  public void setSecondMachine(SecondStateMachine secondMachine) {
    this.secondMachine = secondMachine;
  }

  /**
   * Stops the replica if the log has state for a second state machine, but its module is missing.
   */
  private SecondStateMachine requireSecondMachine() {
    SecondStateMachine installed = secondMachine;
    if (installed == null) {
      onUnknownField.accept(SECOND_MACHINE_FIELD);
      throw new MetadataParts.UnknownFieldException(SECOND_MACHINE_FIELD);
    }
    return installed;
  }

  private void restoreSecondMachine(long index, ByteString image) {
    if (secondMachine != null || !image.isEmpty()) {
      requireSecondMachine().restore(index, image);
    }
  }

  /**
   * Sets who receives the number of a stored field that no part knows, before the replica stops.
   */
  public void onUnknownField(IntConsumer listener) {
    onUnknownField = listener;
  }

  private <T> T reportingUnknownField(Supplier<T> read) {
    try {
      return read.get();
    } catch (MetadataParts.UnknownFieldException e) {
      onUnknownField.accept(e.field);
      throw e;
    }
  }

  public void addListener(Listener listener) {
    listeners.add(listener);
  }

  public void removeListener(Listener listener) {
    listeners.remove(listener);
  }

  /** Returns the latest applied state. Its index never decreases within a process. */
  public MetadataState state() {
    return state;
  }

  /** Returns whether this broker is the leader and has applied all entries of earlier terms. */
  public boolean isReady() {
    return startedTerm != 0;
  }

  /** Returns the current term if {@link #isReady}, or 0. */
  public long readyTerm() {
    return startedTerm;
  }

  /** Returns whether this broker is ready and a majority appears to be up. This is only a hint. */
  public boolean isFresh() {
    RaftGroup raftGroup = raft;
    return isReady() && raftGroup != null && raftGroup.hasQuorumContact();
  }

  /**
   * Returns whether state that was read in {@code term}, before this call, was current. See {@link
   * RaftGroup#confirmLeadership}.
   */
  public CompletableFuture<Boolean> confirmLeader(long term) {
    RaftGroup raftGroup = raft;
    return raftGroup == null || term == 0
        ? CompletableFuture.completedFuture(false)
        : raftGroup.confirmLeadership().thenApply(confirmed -> confirmed == term);
  }

  /** Returns the leader that this replica follows, or 0 if it knows none or is the leader. */
  public int leader() {
    return leader;
  }

  /** Returns the voters in the local Raft configuration, which may be empty. */
  public List<Integer> memberBrokers() {
    RaftGroup raftGroup = raft;
    return raftGroup == null ? List.of() : raftGroup.memberBrokers();
  }

  /** Returns whether the local replica has yet to start. */
  public boolean isWithoutReplica() {
    return raft == null;
  }

  /** Returns a failure once the replica has stopped, until it is started again. */
  public Status status() {
    return status;
  }

  /** Proposes a prepared command. The future completes no later than the end of the leadership. */
  public CompletableFuture<ProposalOutcome> propose(MetadataCommand command) {
    return propose(command, startedTerm);
  }

  /** Proposes a command only if this broker is still the leader in the given term. */
  public CompletableFuture<ProposalOutcome> propose(MetadataCommand command, long term) {
    try {
      Limit.METADATA_ENTRY_BYTES.check(command.getSerializedSize());
    } catch (LimitExceededException e) {
      return CompletableFuture.completedFuture(
          new ProposalOutcome.Decided(MetadataResults.error(e.code(), e.text())));
    }
    return propose(MetadataCommands.toBatch(command), term);
  }

  /**
   * Proposes an entry for the {@link SecondStateMachine}, if this broker leads in the given term.
   * The result has an index only if the second state machine has accepted it.
   */
  public CompletableFuture<ProposalOutcome> proposeToSecondMachine(MessageLite entry, long term) {
    return propose(ControlBatch.encode(ControlType.TRANSACTION, entry), term);
  }

  private CompletableFuture<ProposalOutcome> propose(ByteBuffer batch, long term) {
    Pending pending = new Pending();
    synchronized (proposeLock) {
      RaftGroup raftGroup = raft;
      if (term == 0 || term != startedTerm || raftGroup == null) {
        pending.failed(new ProposalFailure(true, "this broker is not the metadata leader"));
      } else {
        raftGroup.propose(batch, term, pending);
      }
    }
    return pending.outcome;
  }

  @Override
  public void apply(long index, long term, ByteBuffer batch, @Nullable ProposalCallback local) {
    MetadataResult result = applyEntry(index, batch);
    if (local instanceof Pending pending) {
      pending.outcome.complete(new ProposalOutcome.Decided(result));
    }
  }

  private MetadataResult applyEntry(long index, ByteBuffer batch) {
    try {
      ControlRecord record = ControlBatch.decode(batch);
      ControlType type = record.version() == ControlBatch.KEY_VERSION ? record.type() : null;
      if (type == ControlType.METADATA) {
        return applyCommand(index, MetadataCommand.parseFrom(record.value()));
      }
      if (type == ControlType.TRANSACTION) {
        long metadataIndex = index + applied.skipped();
        return requireSecondMachine().apply(metadataIndex, record.value())
            ? MetadataResult.newBuilder().setIndex(metadataIndex).build()
            : MetadataResults.error(ErrorCode.REJECTED, "the entry is out of date");
      }
      if (type == ControlType.NO_OP) {
        return MetadataResult.getDefaultInstance();
      }
      throw new IllegalStateException(
          "metadata entry %s has unknown type %s, version %s; upgrade this broker"
              .formatted(index, record.code(), record.version()));
    } catch (InvalidBatchException | InvalidProtocolBufferException e) {
      throw new IllegalStateException("metadata entry " + index + " is unreadable", e);
    }
  }

  private MetadataResult applyCommand(long index, MetadataCommand command) {
    MetadataState before = state;
    MetadataState.Step step =
        reportingUnknownField(() -> MetadataTransitions.apply(applied, index, command));
    membersChanged |=
        !Objects.equals(applied.metadataGroup(), step.state().metadataGroup())
            || !applied.brokersById().equals(step.state().brokersById());
    if (command.hasImportImage() && MetadataResults.isDone(step.result())) {
      importSecondMachine(
          step.state().index(), command.getImportImage().getImage().getSecondMachine());
    }
    applied = step.state();
    publish();
    changed = true;
    MetadataResult result = step.result();
    if (!MetadataResults.isDone(result)) {
      LOG.info("Rejected metadata entry {}: {}", index, result.getErrorText());
    } else if (applied.index() > before.index()) {
      listeners.forEach(listener -> listener.applied(command, before, step.state()));
    }
    return result;
  }

  /**
   * Takes over the transactional ids of a backup, unless this cluster has issued producer ids. It
   * may then have transactional ids of its own.
   */
  private void importSecondMachine(long index, ByteString image) {
    if (applied.nextProducerId() == MetadataState.FIRST_PRODUCER_ID && !image.isEmpty()) {
      restoreSecondMachine(index, image);
    }
  }

  private void publish() {
    if (applied.index() >= state.index()) {
      state = applied;
    }
  }

  @Override
  public void entriesApplied(long lastIndex) {
    if (secondMachine != null) {
      secondMachine.advance(lastIndex + applied.skipped());
    }
    if (changed) {
      changed = false;
      notifyListeners();
    }
  }

  @Override
  public void leaderStarted(long term) {
    startedTerm = term;
    LOG.info("Became the metadata leader in term {} ({})", term, state);
    notifyListeners();
  }

  @Override
  public void leaderStopped(boolean sameTermMayResume) {
    startedTerm = 0;
    notifyListeners();
  }

  @Override
  public void leaderChanged(int leaderBrokerId, long term) {
    leader = leaderBrokerId;
    notifyListeners();
  }

  private void notifyListeners() {
    listeners.forEach(Listener::metadataChanged);
  }

  @Override
  public boolean isReadOnFollowers() {
    return true;
  }

  /**
   * Requests a checkpoint after each change of the brokers or of this group's members. A broker
   * that restarts without a majority cannot tell which entries are committed, so it knows only its
   * checkpoint. {@code partition recover} must find the members there.
   */
  @Override
  public boolean needsCheckpoint() {
    return membersChanged;
  }

  @Override
  public ByteString checkpoint() {
    membersChanged = false;
    return copyOfState();
  }

  @Override
  public ByteString copyOfState() {
    ByteString secondMachineImage =
        secondMachine == null ? ByteString.EMPTY : secondMachine.checkpoint();
    return MetadataImages.toImage(applied).toBuilder()
        .setSecondMachine(secondMachineImage)
        .build()
        .toByteString();
  }

  @Override
  public void restore(ByteString image, long index, long term) {
    MetadataImage parsed = MetadataImages.parse(image);
    MetadataState restored = reportingUnknownField(() -> initial.restore(parsed));
    long last = restored.index() - restored.skipped();
    if (last > index) {
      throw new IllegalStateException(
          "checkpoint at index " + index + " contains metadata of later index " + last);
    }
    restoreSecondMachine(index + restored.skipped(), parsed.getSecondMachine());
    applied = restored;
    publish();
    notifyListeners();
  }

  @Override
  public void failed(String reason) {
    status = new Failure(ErrorCode.NO_METADATA_LEADER, reason);
    startedTerm = 0;
    leader = 0;
    LOG.error("The metadata replica stopped: {}", reason);
    notifyListeners();
  }
}
