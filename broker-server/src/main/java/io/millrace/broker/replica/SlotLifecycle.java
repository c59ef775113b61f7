package io.millrace.broker.replica;

import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.FastElections;
import io.millrace.broker.raft.RaftContext;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.raft.ReplicaLogListener;
import io.millrace.broker.raft.ReplicaNotStartedException;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.repair.Refills;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How a replica of this broker starts, ends, and is started again.
 *
 * <p>One that ends by itself is started again after a pause that doubles up to half a minute,
 * unless its log may lack entries that it acknowledged: then it stays down until {@link Refills}
 * has completed the log from another broker.
 *
 * <p>Threads: all work blocks and runs on the executor, with the slot's monitor held.
 */
final class SlotLifecycle {

  private static final Logger LOG = LoggerFactory.getLogger(SlotLifecycle.class);

  private final RaftContext context;
  private final HardStateStore votes;
  private final Refills refills;
  private final FastElections fastElections;
  private final LogFlusher marks;
  private final ScheduledExecutorService executor;
  private volatile boolean closed;

  SlotLifecycle(
      RaftContext context,
      Refills refills,
      FastElections fastElections,
      LogFlusher marks,
      ScheduledExecutorService executor) {
    this.context = context;
    this.votes = context.hardState();
    this.refills = refills;
    this.fastElections = fastElections;
    this.marks = marks;
    this.executor = executor;
  }

  boolean isClosed() {
    return closed;
  }

  /** From here on nothing is started any more, and what fails is left to {@link #stop}. */
  void close() {
    closed = true;
  }

  /** Does something to slots, soon. */
  void execute(Runnable work) {
    executor.execute(work);
  }

  /** Starts it now if it does not run. */
  void startNow(ReplicaSlot slot) {
    synchronized (slot) {
      if (slot.state == ReplicaSlot.State.STOPPED || slot.replica != null) {
        return;
      }
      slot.state = ReplicaSlot.State.STARTING;
      try {
        slot.replica =
            Replica.start(
                context,
                slot.spec,
                slot.factory,
                slot.failedAbove,
                context.rebooted() && !slot.powerLossJudged,
                f -> replicaFailed(slot, f));
        slot.powerLossJudged = true;
        slot.startedNanos = System.nanoTime();
        slot.state = ReplicaSlot.State.RUNNING;
        if (slot.spec.logConfig().fsync() == FsyncPolicy.INTERVAL) {
          marks.startIntervalSyncs();
        }
        fastElections.started(slot.replica);
        slot.reason = "";
        slot.failedAbove = null;
        slot.unsynced = false;
      } catch (ReplicaNotStartedException e) {
        slot.reason = e.getMessage();
        if (votes.state(slot.groupId()).health() == StoredHealth.STORED_JOINS) {
          LOG.info("{}: {}", slot.name(), e.getMessage());
        } else {
          LOG.error("{}: not started: {}", slot.name(), e.getMessage(), e.getCause());
        }
        if (e.retryable()) {
          startLater(slot);
        } else {
          refillOrGiveUp(slot);
        }
      } catch (RuntimeException | Error e) {
        slot.reason = String.valueOf(e); // Also a moment without memory passes.
        LOG.error("{}: not started", slot.name(), e);
        startLater(slot);
      }
    }
  }

  /**
   * A replica that must not vote gets its log from another broker; nothing else helps any other.
   */
  void refillOrGiveUp(ReplicaSlot slot) {
    HardState stored = votes.state(slot.groupId());
    if (closed || stored.health() == StoredHealth.STORED_OK) {
      slot.state = ReplicaSlot.State.NOT_STARTED;
      return;
    }
    slot.state = ReplicaSlot.State.REFILLED;
    slot.powerLossJudged = true;
    refills.begin(
        slot.spec,
        new ReplicaLogListener(votes, slot.groupId(), slot.factory),
        slot.failedAbove,
        () -> {
          if (!closed) {
            executor.execute(() -> startRefilled(slot, stored.reason()));
          }
        });
  }

  private void startRefilled(ReplicaSlot slot, String reason) {
    synchronized (slot) {
      slot.refilledBecause = reason;
      slot.failedAbove = null;
      slot.refilled();
    }
    startNow(slot);
  }

  private void startLater(ReplicaSlot slot) {
    slot.state = ReplicaSlot.State.WAITING;
    long pause = slot.nextPauseMillis();
    if (!closed) {
      executor.schedule(() -> startWaiting(slot), pause, TimeUnit.MILLISECONDS);
    }
  }

  /** Without the rest of its pause, if it waits: another broker is gone, and its vote may count. */
  void hurry(ReplicaSlot slot) {
    if (slot.state == ReplicaSlot.State.WAITING) {
      executor.execute(() -> startWaiting(slot));
    }
  }

  private void startWaiting(ReplicaSlot slot) {
    synchronized (slot) {
      if (slot.state == ReplicaSlot.State.WAITING) { // Else an operator had it rebuilt meanwhile.
        startNow(slot);
      }
    }
  }

  /** Called by the replica on any of its threads. */
  private void replicaFailed(ReplicaSlot slot, Replica.Failure failure) {
    if (closed) {
      return;
    }
    executor.execute(
        () -> {
          synchronized (slot) {
            if (slot.state == ReplicaSlot.State.STOPPED || slot.replica == null) {
              return;
            }
            PartitionLog log = slot.replica.log();
            slot.ran(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - slot.startedNanos));
            stopFailed(slot);
            slot.replica = null;
            slot.unsynced = log.failed();
            slot.reason = failure.reason();
            afterFailure(slot, log);
          }
        });
  }

  private static void stopFailed(ReplicaSlot slot) {
    try {
      slot.replica.stop();
    } catch (RuntimeException | Error e) {
      LOG.error("{}: it was not stopped in good order", slot.name(), e);
    }
  }

  private void afterFailure(ReplicaSlot slot, PartitionLog log) {
    String group = slot.groupId();
    boolean always = slot.spec.logConfig().fsync() == FsyncPolicy.ALWAYS;
    // A failed append, as on a full disk, under the other policies: what was acknowledged was
    // written before and is as good as it was. Cutting back to the mark would lose it.
    boolean inDoubt = always ? log.failed() : log.durabilityUnknown();
    if (inDoubt) {
      // What a failed fsync covered is unknown and reading it back proves nothing. With "always"
      // nothing above the sync mark was acknowledged, so cutting back to it is safe; with the other
      // policies the cut part may have been.
      // From memory: what is stored of the mark can be older, and cutting there would lose more.
      slot.failedAbove = log.recoveryPoint();
      saveSyncFailure(slot, log.recoveryPoint());
      if (!always && votes.state(group).health() == StoredHealth.STORED_OK) {
        saveSuspect(slot);
      }
    }
    if (votes.state(group).health() == StoredHealth.STORED_OK) {
      startLater(slot);
    } else {
      refillOrGiveUp(slot);
    }
  }

  /** For later processes: this one knows, and the log's own note may not be written. */
  private void saveSyncFailure(ReplicaSlot slot, RecoveryPoint mark) {
    try {
      votes.saveSyncFailure(slot.groupId(), mark);
    } catch (IOException e) {
      LOG.error("{}: that an fsync failed cannot be stored", slot.name(), e);
    }
  }

  private void saveSuspect(ReplicaSlot slot) {
    try {
      votes.saveHealth(slot.groupId(), StoredHealth.STORED_SUSPECT, slot.reason);
    } catch (IOException e) {
      LOG.error("{}: its health cannot be stored", slot.name(), e);
    }
  }

  /** Ends it for good; done when its node has ended and its log is closed. */
  CompletableFuture<Void> stop(ReplicaSlot slot) {
    return CompletableFuture.runAsync(() -> stopNow(slot), executor);
  }

  private void stopNow(ReplicaSlot slot) {
    synchronized (slot) {
      slot.state = ReplicaSlot.State.STOPPED;
      refills.stop(slot.name());
      if (slot.replica != null) {
        PartitionLog log = slot.replica.log();
        slot.replica.stop();
        slot.replica = null;
        slot.unsynced = log.failed();
        if (!log.failed()) {
          marks.save(slot, log.recoveryPoint());
        }
      }
    }
  }
}
