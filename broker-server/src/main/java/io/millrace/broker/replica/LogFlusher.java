package io.millrace.broker.replica;

import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How far the logs of a broker are on disk: fdatasyncs those of policy {@code interval}, and stores
 * the sync marks of all in the votes files once a second.
 *
 * <p>Threads: its work runs on the given ones, several logs at a time; {@link #save} on any.
 *
 * <p>Errors: a failed sync ends its replica; a mark that cannot be stored is tried again.
 */
final class LogFlusher {

  private static final Logger LOG = LoggerFactory.getLogger(LogFlusher.class);

  private static final long MARK_INTERVAL_MILLIS = 1000;
  private static final long SYNC_TICK_MILLIS = 10;

  private final HardStateStore votes;
  private final Supplier<Collection<ReplicaSlot>> slots;
  private final ScheduledExecutorService threads;
  private final AtomicBoolean intervalSyncs = new AtomicBoolean();

  LogFlusher(
      HardStateStore votes,
      Supplier<Collection<ReplicaSlot>> slots,
      ScheduledExecutorService threads) {
    this.votes = votes;
    this.slots = slots;
    this.threads = threads;
    threads.scheduleWithFixedDelay(
        this::storeMarks, MARK_INTERVAL_MILLIS, MARK_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
  }

  /** From the first such log on: without one nobody wakes a hundred times a second. */
  void startIntervalSyncs() {
    if (intervalSyncs.compareAndSet(false, true)) {
      try {
        threads.scheduleWithFixedDelay(
            this::syncIntervalLogs, SYNC_TICK_MILLIS, SYNC_TICK_MILLIS, TimeUnit.MILLISECONDS);
      } catch (RejectedExecutionException e) {
        LOG.debug("no syncs by time, the broker stops", e);
      }
    }
  }

  private void syncIntervalLogs() {
    long now = TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    for (ReplicaSlot slot : slots.get()) {
      Replica replica = slot.replica;
      if (replica != null
          && slot.spec.logConfig().fsync() == FsyncPolicy.INTERVAL
          && now - slot.lastSyncMillis >= slot.spec.logConfig().fsyncIntervalMillis()
          && replica.log().dirty()
          && slot.syncing.compareAndSet(false, true)) {
        slot.lastSyncMillis = now;
        threads.execute(() -> sync(slot, replica));
      }
    }
  }

  private static void sync(ReplicaSlot slot, Replica replica) {
    try {
      replica.log().sync();
    } catch (IOException | RuntimeException e) {
      replica.storageFailed(e);
    } finally {
      slot.syncing.set(false);
    }
  }

  private void storeMarks() {
    Map<String, PartitionLog> changed = new HashMap<>();
    for (ReplicaSlot slot : slots.get()) {
      Replica replica = slot.replica;
      if (replica != null
          && !replica.log().recoveryPoint().equals(votes.state(slot.groupId()).recoveryPoint())) {
        changed.put(slot.groupId(), replica.log());
      }
    }
    if (changed.isEmpty()) {
      return;
    }
    try {
      votes.saveRecoveryPoints(changed.keySet(), group -> changed.get(group).recoveryPoint());
    } catch (IOException e) {
      LOG.error("sync marks cannot be stored: {}", e.getMessage());
    }
  }

  /** The last mark of a log that was closed. */
  void save(ReplicaSlot slot, RecoveryPoint mark) {
    try {
      if (mark != null) {
        votes.saveRecoveryPoints(Map.of(slot.groupId(), mark));
      }
    } catch (IOException e) {
      LOG.error("{}: its sync mark cannot be stored", slot.name(), e);
    }
  }
}
