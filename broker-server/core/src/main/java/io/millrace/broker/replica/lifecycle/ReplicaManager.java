package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.election.ElectionDriver;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.Damage;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.ReplicaWiring;
import io.millrace.broker.replica.lifecycle.ReplicaSlot.State;
import io.millrace.broker.replica.repair.GroupMetadata;
import io.millrace.broker.replica.repair.RepairJob;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.broker.replica.repair.Scrubber;
import java.io.IOException;
import java.util.Collection;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts, restarts, repairs and stops the replicas of a broker. Each Raft group has one slot:
 *
 * <pre>
 * from                 event                               to
 * STARTING             the files are usable                RUNNING
 * STARTING             only an operator can help           OFFLINE
 * STARTING, RUNNING    failure without data loss           BACKOFF
 * STARTING, RUNNING    acknowledged entries may be lost    REPAIRING
 * RUNNING, BACKOFF     an operator requests a rebuild      REPAIRING
 * BACKOFF, REPAIRING   the delay or repair ends            STARTING
 * any                  removal or shutdown                 STOPPED
 * </pre>
 *
 * <p>Only a running replica has a Raft node, so a replica under repair cannot vote.
 *
 * <p>Threading: thread-safe. Transitions block on disk I/O, so they run on a pool while holding the
 * slot's lock. Queries take no slot lock.
 */
public final class ReplicaManager implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaManager.class);

  private static final int TRANSITION_THREADS = 8;
  private static final int SYNC_THREADS = 4;

  private final RaftContext context;
  private final HardStateStore hardState;
  private final Map<String, ReplicaSlot> slots = new ConcurrentHashMap<>();
  private final ScheduledExecutorService transitions;
  private final ScheduledExecutorService syncs;
  private final ElectionDriver elections;
  private final LogFlusher flusher;
  private final Repairs repairs;
  private final DiskMonitor disk;
  private volatile boolean closed;

  public ReplicaManager(RaftContext context, MeterRegistry meters) {
    this.context = context;
    this.hardState = context.hardState();
    transitions = context.executors().newScheduler("replicas", TRANSITION_THREADS);
    syncs = context.executors().newBackgroundScheduler("log-sync", SYNC_THREADS);
    elections =
        new ElectionDriver(
            () -> allRunning().stream().map(Replica::electionPolicy).toList(),
            context.executors().newBackgroundScheduler("elections", 1),
            context.scheduler()::nowMillis);
    flusher = new LogFlusher(hardState, this::allRunning, syncs);
    repairs = new Repairs(context, this::allRunning);
    disk = new DiskMonitor(context, this::allRunning, meters);
  }

  /** Starts a replica asynchronously. Does nothing if its group has already been started. */
  void start(ReplicaSpec spec, StateMachineFactory factory, GroupMetadata metadata) {
    ReplicaSlot slot = new ReplicaSlot(spec, factory, metadata);
    if (!closed && addSlot(slot)) {
      transition(slot, State.STARTING, 0, () -> startReplica(slot));
    }
  }

  /** Adds a placeholder that reports why a replica is not started. */
  void markNotStarted(ReplicaSpec spec, String reason) {
    ReplicaSlot slot = new ReplicaSlot(spec, null, null);
    slot.state = State.OFFLINE;
    slot.reason = reason;
    addSlot(slot);
  }

  private boolean addSlot(ReplicaSlot slot) {
    return slots.merge(slot.spec.name(), slot, (old, added) -> old.isPlaceholder() ? added : old)
        == slot;
  }

  /** Removes a placeholder, and returns whether there was one. */
  boolean forgetNotStarted(String raftGroup) {
    ReplicaSlot slot = slots.get(raftGroup);
    return slot != null && slot.isPlaceholder() && slots.remove(raftGroup, slot);
  }

  /** Stops and removes a replica. Blocks until its files are closed. */
  void stop(String raftGroup) {
    ReplicaSlot slot = slots.get(raftGroup);
    if (slot != null) {
      Platform.current().join(stopAsync(slot));
      slots.remove(raftGroup, slot);
    }
  }

  /** Stops replicas together, without the checkpoints that would shorten their next start. */
  void stopForDeletion(Collection<String> raftGroups) {
    List<ReplicaSlot> found = raftGroups.stream().map(slots::get).filter(Objects::nonNull).toList();
    found.forEach(slot -> slot.deleted = true);
    found.stream().map(this::stopAsync).toList().forEach(Platform.current()::join);
    found.forEach(slot -> slots.remove(slot.spec.name(), slot));
  }

  /** Quarantines a stopped replica's files, so that it next starts as a new member of its group. */
  void resetToJoining(ReplicaSpec spec, StateMachineFactory factory, GroupMetadata metadata)
      throws IOException {
    hardState.damage(spec.groupId()).joining("joining the group; the log has not been copied yet");
    newRepair(new ReplicaSlot(spec, factory, metadata)).discardLog();
  }

  /**
   * Quarantines a replica's files and starts a resync. The caller must have verified that the other
   * replicas have all committed entries. Blocks on disk I/O.
   *
   * @throws IOException if the replica is starting or offline, or a disk operation fails
   */
  public void rebuild(String raftGroup) throws IOException {
    ReplicaSlot slot = slots.get(raftGroup);
    if (slot == null) {
      throw new IOException("the replica has been removed");
    }
    Platform.current().lock(slot.lock);
    try {
      if (!EnumSet.of(State.RUNNING, State.BACKOFF, State.REPAIRING).contains(slot.state)) {
        throw new IOException("a replica in state " + slot.state + " cannot be rebuilt");
      }
      String reason = "rebuilt by command";
      Damage damage = hardState.damage(slot.spec.groupId());
      damage.rebuilding(reason);
      closeFiles(slot);
      try {
        damage.lostEntries(reason); // The repair that was just cancelled may have ended first.
        newRepair(slot).discardLog();
      } finally {
        restartOrRepair(slot);
      }
    } finally {
      slot.lock.unlock();
    }
  }

  /** Switches a running replica to its topic's fsync policy, if it has another. Blocks on I/O. */
  void setFsync(Replica replica, LogConfig wanted) throws IOException {
    ReplicaSlot slot = slots.get(replica.spec().name());
    if (slot == null || flusher.hasPolicy(replica, wanted)) {
      return;
    }
    Platform.current().lock(slot.lock);
    try {
      if (slot.replica == replica) { // Otherwise the next check switches its successor.
        flusher.setPolicy(replica, wanted);
      }
    } finally {
      slot.lock.unlock();
    }
  }

  /** Ends a repair with the local log, for unsafe recovery. Repeat until the replica is running. */
  public void forceStart(String raftGroup) {
    ReplicaSlot slot = slots.get(raftGroup);
    if (slot != null) {
      transition(slot, State.REPAIRING, 0, () -> abandonPeers(slot));
    }
  }

  private void abandonPeers(ReplicaSlot slot) {
    try {
      requireNonNull(slot.repair).proceedWithoutPeers();
    } catch (IOException e) {
      LOG.error("{}: failed to persist the accepted data loss", slot.spec.displayName(), e);
    }
  }

  /**
   * Starts fast elections, and restarts failed replicas early because their votes may be needed.
   */
  public void brokerDown(int brokerId) {
    elections.brokerDown(brokerId);
    for (ReplicaSlot slot : slots.values()) {
      if (slot.state == State.BACKOFF) {
        transition(slot, State.BACKOFF, 0, () -> startReplica(slot));
      }
    }
  }

  /** Starts fast elections in groups that may have regained their quorum. */
  public void brokerUp(int brokerId) {
    elections.brokerUp(brokerId);
  }

  /**
   * Runs an action under the slot's lock after a delay, if the slot is then in state {@code from}.
   */
  private void transition(ReplicaSlot slot, State from, long delayMillis, Runnable action) {
    Runnable guarded =
        () -> {
          Platform.current().lock(slot.lock);
          try {
            if (slot.state == from) {
              action.run();
            }
          } catch (RuntimeException e) {
            // Transitions handle all expected failures. This one left the slot in an unknown
            // state.
            context.executors().fatalErrorHandler().uncaughtException(Thread.currentThread(), e);
          } finally {
            slot.lock.unlock();
          }
        };
    if (!closed) {
      transitions.schedule(guarded, delayMillis, TimeUnit.MILLISECONDS);
    }
  }

  private void startReplica(ReplicaSlot slot) {
    slot.state = State.STARTING;
    try {
      slot.replica = loadAndStart(slot);
    } catch (ReplicaNotStartedException e) {
      slot.reason = requireNonNull(e.getMessage());
      if (stateOf(slot).isHealthy()) {
        LOG.error("{}: the replica cannot start: {}", slot.spec.displayName(), slot.reason);
        slot.state = State.OFFLINE;
      } else {
        startRepair(slot);
      }
      return;
    } catch (IOException | RuntimeException e) {
      LOG.error("{}: the replica failed to start and will be retried", slot.spec.displayName(), e);
      slot.reason = "failed to start: " + e;
      backOff(slot);
      return;
    }
    slot.powerLossHandled = true;
    slot.startedNanos = Platform.current().nanoTime();
    slot.unsynced = false;
    slot.state = State.RUNNING;
    flusher.started(slot.replica);
    elections.started(slot.replica.electionPolicy());
  }

  private Replica loadAndStart(ReplicaSlot slot) throws IOException, ReplicaNotStartedException {
    // The assignment counts too, because a group that began with one replica may have grown.
    PartitionEntry assignment = slot.metadata().assignment();
    boolean hasPeers =
        slot.spec.initialVoters().size() > 1
            || (assignment != null && assignment.replicas().size() > 1);
    var loader =
        new ReplicaLoader(context.disk(), hardState, slot.spec, context.cacheLost(), hasPeers);
    ReplicaFiles files =
        loader.load(listenerOf(slot), context.cacheLost() && !slot.powerLossHandled);
    Consumer<String> onFailure =
        reason -> transition(slot, State.RUNNING, 0, () -> replicaFailed(slot, reason));
    try {
      return ReplicaWiring.start(context, slot.spec, files, slot.factory(), onFailure);
    } catch (CorruptLogException e) {
      throw loader.corrupt(e);
    }
  }

  private void replicaFailed(ReplicaSlot slot, String reason) {
    Replica replica = requireNonNull(slot.replica);
    slot.reason = reason;
    slot.recordUptime(
        TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime() - slot.startedNanos));
    closeFiles(slot);
    try {
      replica.failure().saveAfterStop(context.disk(), replica.log(), reason);
    } catch (IOException e) {
      // The store keeps the change in memory, where ReplicaLoader will find it.
      LOG.error("{}: failed to persist the replica's failure", slot.spec.displayName(), e);
    }
    restartOrRepair(slot);
  }

  private void restartOrRepair(ReplicaSlot slot) {
    if (stateOf(slot).isHealthy()) {
      backOff(slot);
    } else {
      startRepair(slot);
    }
  }

  private void backOff(ReplicaSlot slot) {
    slot.state = State.BACKOFF;
    transition(slot, State.BACKOFF, slot.restartBackoff.nextMillis(), () -> startReplica(slot));
  }

  private void startRepair(ReplicaSlot slot) {
    HardState state = stateOf(slot);
    if (state.isJoining()) {
      Probe.mark(Mark.NEW_REPLICA);
      LOG.info("{}: copying the log to a new replica", slot.spec.displayName());
    } else {
      LOG.warn("{}: not voting until repaired: {}", slot.spec.displayName(), state.reason());
    }
    slot.reason = state.reason();
    slot.powerLossHandled = true;
    RepairJob job = newRepair(slot);
    slot.repair = job;
    slot.state = State.REPAIRING;
    // The job runs without the slot's lock, so that a long repair can be cancelled.
    repairs.start(
        slot.spec.displayName(),
        job,
        () -> transition(slot, State.REPAIRING, 0, () -> repairCompleted(slot, job)));
  }

  private RepairJob newRepair(ReplicaSlot slot) {
    return repairs.newJob(slot.spec, listenerOf(slot), slot.metadata());
  }

  private ReplicaLogListener listenerOf(ReplicaSlot slot) {
    return new ReplicaLogListener(
        hardState, slot.spec, slot.factory()::segmentClosed, disk::synced);
  }

  private void repairCompleted(ReplicaSlot slot, RepairJob job) {
    if (slot.repair == job) { // A rebuild may have replaced the job.
      slot.repair = null;
      slot.lastRepairReason = slot.reason;
      slot.reason = "starting";
      slot.restartBackoff.reset();
      startReplica(slot);
    }
  }

  private CompletableFuture<Void> stopAsync(ReplicaSlot slot) {
    return CompletableFuture.runAsync(() -> stopSlot(slot), transitions)
        .whenComplete((done, failure) -> FatalErrorHandler.reportIfError(failure));
  }

  private void stopSlot(ReplicaSlot slot) {
    Platform.current().lock(slot.lock);
    try {
      slot.state = State.STOPPED;
      slot.reason = "stopped";
      Replica replica = slot.replica;
      if (replica != null && slot.deleted) {
        replica.stopCheckpoints();
      }
      closeFiles(slot);
      if (replica != null && !slot.unsynced && !slot.deleted) {
        flusher.saveRecoveryPoints(List.of(replica));
      }
    } finally {
      slot.lock.unlock();
    }
  }

  /** Stops the repair or replica that has the slot's files open. */
  private void closeFiles(ReplicaSlot slot) {
    if (slot.repair != null) {
      slot.repair.cancel();
      slot.repair = null;
    }
    if (slot.replica != null) {
      slot.replica.stop();
      slot.unsynced = slot.replica.log().failed();
      slot.replica = null;
    }
  }

  private HardState stateOf(ReplicaSlot slot) {
    return hardState.state(slot.spec.groupId());
  }

  public List<Replica> allRunning() {
    return slots.values().stream().map(slot -> slot.replica).filter(Objects::nonNull).toList();
  }

  /** Returns whether this broker has a replica of the Raft group, in any state. */
  public boolean has(String raftGroup) {
    return slots.containsKey(raftGroup);
  }

  /** Returns the running replica of a Raft group, or null. */
  public @Nullable Replica running(String raftGroup) {
    ReplicaSlot slot = slots.get(raftGroup);
    return slot == null ? null : slot.replica;
  }

  /** Calls {@link Replica#confirmLeadership}, or returns 0 if the replica is not running. */
  public CompletableFuture<Long> confirmLeadership(String raftGroup) {
    Replica replica = running(raftGroup);
    return replica == null ? CompletableFuture.completedFuture(0L) : replica.confirmLeadership();
  }

  /** Returns the repair in progress for a Raft group, or null. */
  public @Nullable RepairJob repair(String raftGroup) {
    ReplicaSlot slot = slots.get(raftGroup);
    return slot == null ? null : slot.repair;
  }

  /** Returns the log that peers may copy from, or null if it is not open. */
  public ReplicaSource.@Nullable Source source(String raftGroup) {
    Replica replica = running(raftGroup);
    if (replica != null) {
      return ReplicaSource.Source.ofRunning(replica);
    }
    RepairJob repair = repair(raftGroup);
    return repair == null ? null : repair.asSource();
  }

  public Scrubber scrubber() {
    return repairs.scrubber;
  }

  public DiskMonitor disk() {
    return disk;
  }

  /** Counts the replicas that are not running, for example because they are being repaired. */
  public long offlineCount() {
    return slots.values().stream().filter(slot -> slot.state != State.RUNNING).count();
  }

  /** Returns whether any replica is still opening its log. */
  public boolean isAnyStarting() {
    return slots.values().stream().anyMatch(slot -> slot.state == State.STARTING);
  }

  /** Returns whether all replicas have been checked at startup and their faults are persisted. */
  public boolean allSettled() {
    return slots.values().stream()
            .map(slot -> slot.state)
            .noneMatch(state -> state == State.STARTING || state == State.BACKOFF)
        && hardState.isSettled();
  }

  /**
   * The status of one replica.
   *
   * @param running the replica, or null if it is not running
   * @param reason why it is unhealthy or not running, or empty
   * @param repair the repair in progress, or null
   * @param lastRepairReason the reason for the last repair since the broker started, or empty
   */
  public record View(
      ReplicaSpec spec,
      @Nullable Replica running,
      StoredHealth health,
      String reason,
      @Nullable RepairJob repair,
      String lastRepairReason) {}

  public List<View> views() {
    return slots.values().stream().map(this::view).toList();
  }

  private View view(ReplicaSlot slot) {
    Replica running = slot.replica;
    HardState state = stateOf(slot);
    if (!state.isHealthy()) {
      return new View(
          slot.spec, running, state.health(), state.reason(), slot.repair, slot.lastRepairReason);
    }
    StoredHealth health = slot.isPlaceholder() ? StoredHealth.STORED_NO_VOTE : state.health();
    String reason = running == null ? slot.reason : "";
    return new View(slot.spec, running, health, reason, null, slot.lastRepairReason);
  }

  /** Stops all replicas in parallel and waits until their logs are closed. */
  @Override
  public void close() {
    closed = true;
    syncs.shutdown();
    repairs.stop();
    elections.close();
    slots.values().stream().map(this::stopAsync).toList().forEach(Platform.current()::join);
    repairs.close();
    transitions.shutdown();
  }

  /** Returns whether {@link #close} left every log fully fsynced. */
  public boolean allSynced() {
    return slots.values().stream().noneMatch(slot -> slot.unsynced);
  }
}
