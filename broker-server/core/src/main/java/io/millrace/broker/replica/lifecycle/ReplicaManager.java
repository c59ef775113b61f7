package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.millrace.broker.common.ControlLoop;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerSymptoms;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.election.ElectionDriver;
import io.millrace.broker.raft.message.LastEntry;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.ReplicaWiring;
import io.millrace.broker.replica.lifecycle.ReplicaSlot.State;
import io.millrace.broker.replica.repair.NetworkRepairPeers;
import io.millrace.broker.replica.repair.RepairContext;
import io.millrace.broker.replica.repair.RepairJob;
import io.millrace.broker.replica.repair.ReplicaLocator;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.broker.replica.repair.Scrubber;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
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
import java.util.function.Predicate;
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
  private static final int REPAIR_THREADS = 4;
  private static final long REPAIR_WAIT_MILLIS = 500;
  private static final long REPAIR_RETRY_MILLIS = 3000;
  private static final long SCRUB_CHECK_MILLIS = 10_000;

  /** A disk operation that takes longer than this counts as hung. */
  private static final long DISK_HUNG_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long DISK_STALL_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  private final RaftContext context;
  private final HardStateStore hardState;
  private final RepairContext repairContext;
  private final Map<String, ReplicaSlot> slots = new ConcurrentHashMap<>();
  private final ScheduledExecutorService transitions;
  private final ScheduledExecutorService syncs;
  private final ScheduledExecutorService repairs;
  private final ElectionDriver elections;
  private final LogFlusher flusher;
  private final Scrubber scrubber;
  private final Timer fsyncs;
  private final FsyncMonitor fsyncMonitor = new FsyncMonitor(Platform.current()::nanoTime);
  private final ControlLoop scrubLoop;
  private volatile boolean closed;

  public ReplicaManager(RaftContext context, ReplicaLocator locator, MeterRegistry meters) {
    this.context = context;
    this.hardState = context.hardState();
    fsyncs = Meters.timer(meters, "millrace.fsync.duration", "Time to fsync a log");
    RaftSettings settings = context.settings();
    DiskSpace diskSpace = context.diskSpace();
    repairContext =
        new RepairContext(
            context.disk(),
            hardState,
            diskSpace,
            RateThrottler.ofSystem(settings.resyncBytesPerSecond()),
            context.cacheLost(),
            locator);
    transitions = context.executors().newScheduler("replicas", TRANSITION_THREADS);
    syncs = context.executors().newBackgroundScheduler("log-sync", SYNC_THREADS);
    repairs = context.executors().newBackgroundScheduler("repair", REPAIR_THREADS);
    elections =
        new ElectionDriver(
            () -> allRunning().stream().map(Replica::electionPolicy).toList(),
            context.executors().newBackgroundScheduler("elections", 1),
            context.scheduler()::nowMillis);
    flusher = new LogFlusher(hardState, this::allRunning, syncs);
    scrubber =
        new Scrubber(
            context.disk(),
            hardState,
            RateThrottler.ofSystem(Math.max(1, settings.scrubBytesPerSecond())),
            settings.scrubIntervalMillis(),
            context.network().clock()::clusterMillis);
    scrubLoop = new ControlLoop(context.executors(), "scrub", this::scrub);
    if (settings.scrubBytesPerSecond() > 0) {
      scrubLoop.start();
    }

    // Pings carry the disk status. Send one as soon as it changes, so that leaders react quickly.
    PeerSymptoms symptoms = context.network().symptoms();
    symptoms.reportWhile(Symptom.LOW_DISK, () -> diskSpace.level() != DiskSpace.Level.NORMAL);
    symptoms.reportWhile(Symptom.HUNG_DISK, this::isDiskHung);
    symptoms.reportWhile(Symptom.SLOW_DISK, this::isDiskSlow);
    diskSpace.onChange(context.network()::pingNow);
  }

  /** Starts a replica asynchronously. Does nothing if its group has already been started. */
  void start(ReplicaSpec spec, StateMachineFactory factory) {
    ReplicaSlot slot = new ReplicaSlot(spec, factory);
    if (!closed && addSlot(slot)) {
      transition(slot, State.STARTING, 0, () -> startReplica(slot));
    }
  }

  /** Adds a placeholder that reports why a replica is not started. */
  void markNotStarted(ReplicaSpec spec, String reason) {
    ReplicaSlot slot = new ReplicaSlot(spec, null);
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
  void resetToJoining(ReplicaSpec spec, StateMachineFactory factory) throws IOException {
    newRepair(spec, factory)
        .discardLog(
            StoredHealth.STORED_JOINING, "joining the group; the log has not been copied yet");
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
      markForRebuild(slot, reason);
      closeFiles(slot);
      try {
        newRepair(slot.spec, slot.factory()).discardLog(StoredHealth.STORED_NO_VOTE, reason);
      } finally {
        restartOrRepair(slot);
      }
    } finally {
      slot.lock.unlock();
    }
  }

  /** Persists the rebuild request. If that fails, a healthy replica stays healthy and running. */
  private void markForRebuild(ReplicaSlot slot, String reason) throws IOException {
    boolean wasHealthy = stateOf(slot).isHealthy();
    try {
      hardState.saveHealth(slot.spec.groupId(), StoredHealth.STORED_NO_VOTE, reason);
    } catch (IOException e) {
      if (wasHealthy) {
        // Otherwise the store would keep retrying, as it does for real faults.
        hardState.saveHealth(slot.spec.groupId(), StoredHealth.STORED_OK, "");
      }
      throw e;
    }
  }

  /**
   * Switches a running replica to its topic's fsync policy, if it has another. Blocks on disk I/O.
   *
   * <p>Whenever the power fails, the hard state must say whether acknowledged entries may be lost.
   * So it is marked before the first entry skips its fsync, and cleared only after the last one has
   * been fsynced.
   */
  void setFsync(Replica replica, LogConfig wanted) throws IOException {
    PartitionLog log = replica.log();
    String raftGroup = replica.spec().groupId();
    boolean acksBeforeFsync = wanted.fsync() != FsyncPolicy.ALWAYS;
    if (log.config().fsync() == wanted.fsync()
        && log.config().fsyncIntervalMillis() == wanted.fsyncIntervalMillis()
        && hardState.state(raftGroup).acksBeforeFsync(acksBeforeFsync) == acksBeforeFsync) {
      return;
    }
    ReplicaSlot slot = slots.get(replica.spec().name());
    if (slot == null) {
      return;
    }
    Platform.current().lock(slot.lock);
    try {
      if (slot.replica != replica) {
        return; // It has stopped. The next check switches its successor.
      }
      if (acksBeforeFsync) {
        hardState.saveAcksBeforeFsync(raftGroup, true);
        log.setFsync(wanted.fsync(), wanted.fsyncIntervalMillis());
        flusher.started(replica);
      } else {
        log.setFsync(FsyncPolicy.ALWAYS, 0);
        syncOrFail(replica);
        hardState.saveAcksBeforeFsync(raftGroup, false);
      }
    } finally {
      slot.lock.unlock();
    }
  }

  private static void syncOrFail(Replica replica) throws IOException {
    try {
      replica.log().sync();
    } catch (IOException e) {
      replica.storageFailed(e);
      throw e;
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
    boolean hasPeers =
        slot.spec.initialVoters().size() > 1
            || repairContext.locator().brokersOf(slot.spec.name()).size() > 1;
    var loader =
        new ReplicaLoader(context.disk(), hardState, slot.spec, context.cacheLost(), hasPeers);
    var listener =
        new ReplicaLogListener(hardState, slot.spec, slot.factory()::segmentClosed, this::synced);
    ReplicaFiles files = loader.load(listener, context.cacheLost() && !slot.powerLossHandled);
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
      saveFailure(slot, replica, reason);
    } catch (IOException e) {
      // The store keeps the change in memory, where ReplicaLoader will find it.
      LOG.error("{}: failed to persist the replica's failure", slot.spec.displayName(), e);
    }
    restartOrRepair(slot);
  }

  /** Records whether a stopped replica must truncate its log, and whether it must resync. */
  private void saveFailure(ReplicaSlot slot, Replica replica, String reason) throws IOException {
    PartitionLog log = replica.log();
    // With fsync=always, nothing after the recovery point was acknowledged, so any log failure can
    // be handled by truncating there. With other policies that could lose acknowledged entries.
    // They truncate only after a failed fsync, and the replica must then resync.
    boolean syncsBeforeAck = slot.spec.syncsBeforeAck(stateOf(slot));
    boolean truncates = syncsBeforeAck ? log.failed() : log.durabilityUnknown();
    boolean resyncs =
        (truncates && !syncsBeforeAck) || (replica.failure().isTooFarBehind() && !log.failed());
    if (resyncs && stateOf(slot).isHealthy()) {
      hardState.saveNeedsResync(
          slot.spec.groupId(),
          reason,
          lastEntry(slot, log),
          truncates ? log.recoveryPoint() : null);
    } else if (truncates) {
      hardState.saveSyncFailure(slot.spec.groupId(), log.recoveryPoint());
    }
  }

  private @Nullable LastEntry lastEntry(ReplicaSlot slot, PartitionLog log) {
    try {
      long term = ReplicaSource.lastTerm(context.disk(), log);
      return LastEntry.newBuilder().setIndex(log.lastIndex()).setTerm(term).build();
    } catch (IOException e) {
      LOG.error("{}: failed to read the end of the log", slot.spec.displayName(), e);
      return null;
    }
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
    slot.repair = newRepair(slot.spec, slot.factory());
    slot.state = State.REPAIRING;
    scheduleRepair(slot, slot.repair, 0);
  }

  private RepairJob newRepair(ReplicaSpec spec, StateMachineFactory factory) {
    var listener = new ReplicaLogListener(hardState, spec, factory::segmentClosed, this::synced);
    // A long copy is normal for a new replica, and does not show that this broker is slow.
    boolean joining = hardState.state(spec.groupId()).isJoining();
    Runnable onFetch = joining ? () -> {} : context.network().lag().newRepair();
    var peers = new NetworkRepairPeers(new PeerClient(context.network()), onFetch);
    return new RepairJob(repairContext, spec, listener, peers);
  }

  private void scheduleRepair(ReplicaSlot slot, RepairJob job, long delayMillis) {
    repairs.schedule(() -> attemptRepair(slot, job), delayMillis, TimeUnit.MILLISECONDS);
  }

  /** Runs without the slot's lock, so that a long repair can be cancelled. */
  private void attemptRepair(ReplicaSlot slot, RepairJob job) {
    switch (job.attempt()) {
      case DONE -> transition(slot, State.REPAIRING, 0, () -> repairCompleted(slot, job));
      case CONTINUE -> scheduleRepair(slot, job, 0);
      case WAIT -> scheduleRepair(slot, job, REPAIR_WAIT_MILLIS);
      case FAILED -> scheduleRepair(slot, job, REPAIR_RETRY_MILLIS);
      case ABORTED -> LOG.info("{}: repair aborted", slot.spec.displayName());
    }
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

  private long scrub() {
    scrubber.scrubDueLogs(
        allRunning().stream()
            .map(each -> new Scrubber.Target(each.spec(), each.log(), each::storageFailed))
            .toList());
    return Math.min(SCRUB_CHECK_MILLIS, context.settings().scrubIntervalMillis());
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
    return scrubber;
  }

  /**
   * Returns whether any replica has been blocked on the disk for several seconds, or {@link
   * #isDiskAboutToStallWrites}.
   */
  public boolean isDiskHung() {
    return anyStalled(
        replica ->
            replica.hasWriteBacklog()
                || replica.log().pendingIo().longestNanos() > DISK_HUNG_NANOS);
  }

  private void synced(long nanos) {
    fsyncs.record(nanos, TimeUnit.NANOSECONDS);
    fsyncMonitor.record(nanos);
  }

  /** See {@link FsyncMonitor}. */
  public boolean isDiskSlow() {
    return fsyncMonitor.isSlow();
  }

  /** Returns whether a busy leader is blocked on the disk while its followers keep committing. */
  boolean isDiskAboutToStallWrites() {
    return anyStalled(Replica::hasWriteBacklog);
  }

  private boolean anyStalled(Predicate<Replica> condition) {
    for (ReplicaSlot slot : slots.values()) {
      Replica replica = slot.replica;
      if (replica != null
          && replica.log().pendingIo().longestNanos() > DISK_STALL_NANOS
          && condition.test(replica)) {
        return true;
      }
    }
    return false;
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
    repairs.shutdown();
    scrubber.stop();
    elections.close();
    slots.values().stream().map(this::stopAsync).toList().forEach(Platform.current()::join);
    scrubLoop.close();
    transitions.shutdown();
  }

  /** Returns whether {@link #close} left every log fully fsynced. */
  public boolean allSynced() {
    return slots.values().stream().noneMatch(slot -> slot.unsynced);
  }
}
