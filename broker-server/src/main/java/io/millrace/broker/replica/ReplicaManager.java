package io.millrace.broker.replica;

import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.raft.FastElections;
import io.millrace.broker.raft.RaftContext;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.raft.ReplicaLogListener;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.broker.raft.ReplicationWindow;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.replica.repair.RefillProgress;
import io.millrace.broker.replica.repair.Refills;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.broker.replica.repair.Scrubber;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The replicas of one broker: which there are, and how they are. How one starts and ends is {@link
 * SlotLifecycle}, how far the logs are on disk {@link LogFlusher}, what an operator does to one
 * {@link ByHand}.
 *
 * <p>Owns: a few threads for starting and stopping (both block), and a few for syncs by time.
 *
 * <p>Threads: any.
 */
public final class ReplicaManager implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaManager.class);

  /** Starting and stopping mostly waits for the disk; syncs that wait together are joined. */
  private static final int THREADS = 8;

  /** Logs that are synced by time at once: a busy disk joins what waits together. */
  private static final int SYNC_THREADS = 4;

  private static final long MEMORY_INTERVAL_MILLIS = 1000;

  private final RaftContext context;
  private final Map<String, ReplicaSlot> slots = new ConcurrentHashMap<>();
  private final ScheduledExecutorService starter;
  private final ScheduledExecutorService syncer;
  private final FastElections fastElections;
  private final Refills refills;
  private final SlotLifecycle lifecycle;
  private final ByHand byHand;
  private final Scrubber scrubberOrNull;
  private ReplicationWindow catchUpMemory; // of the syncer

  public ReplicaManager(RaftContext context) {
    this.context = context;
    context
        .network()
        .disks()
        .setLocal(
            () -> context.diskSpace().level() != DiskSpace.Level.NORMAL,
            () -> !withHungDisk().isEmpty());
    // The sooner leaders hear of a full disk, the less they have on its way to it.
    context.diskSpace().onChange(context.network()::pingNow);
    this.starter = executor("replicas-" + context.brokerId() + "-", THREADS);
    this.fastElections =
        new FastElections(this::allRunning, executor("elections-" + context.brokerId() + "-", 1));
    this.refills =
        new Refills(
            context.brokerId(),
            context.disk(),
            context.hardState(),
            context.network(),
            context.diskSpace(),
            context.settings().refillBytesPerSecond(),
            context.rebooted(),
            TimeUnit.MILLISECONDS.toNanos(2L * context.settings().electionTimeoutMillis()));
    this.scrubberOrNull =
        context.settings().scrubBytesPerSecond() == 0
            ? null
            : new Scrubber(
                context.brokerId(), context.disk(), this::allRunning, context.settings());
    this.syncer = executor("log-sync-" + context.brokerId() + "-", SYNC_THREADS);
    syncer.scheduleWithFixedDelay(
        this::shareCatchUpMemory,
        MEMORY_INTERVAL_MILLIS,
        MEMORY_INTERVAL_MILLIS,
        TimeUnit.MILLISECONDS);
    LogFlusher marks = new LogFlusher(context.hardState(), slots::values, syncer);
    this.lifecycle = new SlotLifecycle(context, refills, fastElections, marks, starter);
    this.byHand = new ByHand(context.hardState(), refills, lifecycle);
  }

  private static ScheduledExecutorService executor(String prefix, int threads) {
    AtomicInteger count = new AtomicInteger();
    ScheduledThreadPoolExecutor executor =
        new ScheduledThreadPoolExecutor(
            threads,
            task -> {
              Thread thread = new Thread(task, prefix + count.incrementAndGet());
              thread.setDaemon(true);
              return thread;
            });
    executor.setRemoveOnCancelPolicy(true);
    executor.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
    return executor;
  }

  // ----------------------------------------------------------------------------- starting,
  // stopping

  /**
   * Lets a replica run from now on; returns at once. Idempotent for a group that is here already.
   */
  public void start(ReplicaSpec spec, StateMachineFactory factory) {
    if (lifecycle.isClosed()) {
      return;
    }
    ReplicaSlot slot = new ReplicaSlot(spec, factory);
    // One that was only shown as not started, and may start now, gives way.
    ReplicaSlot kept =
        slots.merge(spec.name(), slot, (old, fresh) -> old.factory == null ? fresh : old);
    if (kept == slot) {
      lifecycle.execute(() -> lifecycle.startNow(slot));
    }
  }

  /**
   * Says which brokers have a replica of a group besides this one, or shall have one: whom a refill
   * asks. Before the first start.
   */
  public void setReplicaLocator(Function<String, Collection<Integer>> brokersOfGroup) {
    refills.ask(brokersOfGroup);
  }

  /** Shows a replica that must not run, with the reason. */
  public void markNotStarted(ReplicaSpec spec, String reason) {
    ReplicaSlot slot = new ReplicaSlot(spec, null);
    slot.state = ReplicaSlot.State.NOT_STARTED;
    slot.reason = reason;
    ReplicaSlot previous = slots.putIfAbsent(spec.name(), slot);
    if (previous != null && previous.factory == null) {
      synchronized (previous) {
        previous.reason = reason;
      }
    }
  }

  /**
   * Shows it no more.
   *
   * @return false if it is not one of {@link #markNotStarted}; it is left alone then
   */
  public boolean forgetNotStarted(String name) {
    ReplicaSlot slot = slots.get(name);
    return slot != null && slot.factory == null && slots.remove(name, slot);
  }

  /** Stops a replica and forgets it; done when its node has ended and its log is closed. */
  public CompletableFuture<Void> stop(String name) {
    ReplicaSlot slot = slots.get(name);
    if (slot == null) {
      return CompletableFuture.completedFuture(null);
    }
    return lifecycle.stop(slot).thenRun(() -> slots.remove(name, slot));
  }

  /**
   * Starts a replica that must not vote with the log that it has: an operator says that the others
   * are lost, so nobody can complete it. If entries inside the log cannot be read, it ends before
   * them first. Nothing if it is not refilled now; to be called until it runs.
   */
  public void forceStart(String name) {
    ReplicaSlot slot = slots.get(name);
    if (slot != null && !lifecycle.isClosed()) {
      byHand.startAsItIs(slot);
    }
  }

  /**
   * Throws away what a replica has, which is set aside, and fills it again from the others. The
   * caller has made sure that they have everything.
   *
   * @return done when the refill has begun; fails if nothing was done
   */
  public CompletableFuture<Void> rebuild(String name) {
    ReplicaSlot slot = slots.get(name);
    if (slot == null || slot.factory == null) {
      return CompletableFuture.failedFuture(new IOException("there is no replica of " + name));
    }
    return byHand.rebuild(slot);
  }

  /**
   * Makes a replica that does not run one that joins its group: it votes only when it was filled
   * from a leader. What it has is set aside, except its vote.
   */
  public void resetToJoining(ReplicaSpec spec, StateMachineFactory factory) throws IOException {
    refills.joinAnew(spec, new ReplicaLogListener(context.hardState(), spec.groupId(), factory));
  }

  // ------------------------------------------------------------------------------ memory of all

  /** Once a second is soon enough: what is too much now is still bounded per group. */
  private void shareCatchUpMemory() {
    List<Replica> led = allRunning().stream().filter(Replica::isLeader).toList();
    int followers = led.stream().mapToInt(each -> each.memberBrokers().size() - 1).max().orElse(0);
    ReplicationWindow share =
        ReplicationWindow.of(Runtime.getRuntime().maxMemory(), led.size(), Math.max(1, followers));
    if (!share.equals(catchUpMemory)) {
      LOG.debug("{} groups led, catching up with {}", led.size(), share);
      catchUpMemory = share;
    }
    led.forEach(each -> each.setReplicationWindow(share));
  }

  // ------------------------------------------------------------------------------------ elections

  /** A broker seems dead: the groups that it led elect early. */
  public void brokerDown(int brokerId) {
    if (!lifecycle.isClosed()) {
      fastElections.brokerDown(brokerId);
      slots.values().forEach(lifecycle::hurry);
    }
  }

  /** It was not, or is back. */
  public void brokerUp(int brokerId) {
    if (!lifecycle.isClosed()) {
      fastElections.brokerUp(brokerId);
    }
  }

  private Collection<Replica> allRunning() {
    return slots.values().stream().map(slot -> slot.replica).filter(Objects::nonNull).toList();
  }

  // --------------------------------------------------------------------------------------- status

  /** Replicas that wait for a disk that does not answer. */
  public List<Replica> withHungDisk() {
    return allRunning().stream().filter(Replica::isDiskHung).toList();
  }

  /** The running replica of a group, or null. */
  public Replica running(String name) {
    ReplicaSlot slot = slots.get(name);
    return slot == null ? null : slot.replica;
  }

  /** The log of a group as other brokers may copy it; null if it is not open. */
  public ReplicaSource.Source source(String name) {
    ReplicaSlot slot = slots.get(name);
    if (slot == null) {
      return null;
    }
    Replica replica = slot.replica;
    return replica == null ? refills.source(name) : replica.asSource();
  }

  /** Replicas that wait for entries, for an operator who decides. */
  public Refills refills() {
    return refills;
  }

  /** Bytes that the scrub has read since the start. */
  public long scrubbedBytes() {
    return scrubberOrNull == null ? 0 : scrubberOrNull.checkedBytes();
  }

  /** Segments in which the scrub has found damage since the start. */
  public long scrubbedCorruptSegments() {
    return scrubberOrNull == null ? 0 : scrubberOrNull.damagedSegments();
  }

  /** True if a replica of the group is here, in whatever state. */
  public boolean has(String name) {
    return slots.containsKey(name);
  }

  /**
   * True if no replica is starting or waiting to be started again, and what was found out about
   * them is stored.
   */
  public boolean allSettled() {
    return slots.values().stream()
            .noneMatch(
                slot ->
                    slot.state == ReplicaSlot.State.STARTING
                        || slot.state == ReplicaSlot.State.WAITING)
        && context.hardState().isSettled();
  }

  /**
   * One replica as status shows it.
   *
   * @param running null if it does not run
   * @param reason why it does not, empty if it does
   * @param refill null if it is not refilled now
   * @param refilledBecause why it was, since this broker started; empty if it was not
   */
  public record View(
      ReplicaSpec spec,
      Replica running,
      StoredHealth health,
      String reason,
      RefillProgress refill,
      String refilledBecause) {}

  public List<View> views() {
    List<View> views = new ArrayList<>();
    for (ReplicaSlot slot : slots.values()) {
      views.add(view(slot));
    }
    return views;
  }

  private View view(ReplicaSlot slot) {
    Replica running = slot.replica;
    HardState stored = context.hardState().state(slot.spec.groupId());
    if (stored.health() != StoredHealth.STORED_OK) {
      return new View(
          slot.spec,
          running,
          stored.health(),
          stored.reason(),
          refills.progress(slot.spec.name()),
          slot.refilledBecause);
    }
    StoredHealth health =
        slot.factory == null ? StoredHealth.STORED_NO_VOTE : StoredHealth.STORED_OK;
    return new View(
        slot.spec, running, health, running == null ? slot.reason : "", null, slot.refilledBecause);
  }

  /** Stops all replicas, several at once; returns when their logs are closed. */
  @Override
  public void close() {
    lifecycle.close();
    syncer.shutdown();
    if (scrubberOrNull != null) {
      scrubberOrNull.close();
    }
    fastElections.close();
    List<CompletableFuture<Void>> stops = new ArrayList<>();
    for (ReplicaSlot slot : slots.values()) {
      stops.add(lifecycle.stop(slot));
    }
    stops.forEach(CompletableFuture::join);
    refills.close();
    starter.shutdown();
  }

  /** After {@link #close}: false if the log of a replica may end in bytes that are not on disk. */
  public boolean allSynced() {
    return slots.values().stream().noneMatch(slot -> slot.unsynced);
  }
}
