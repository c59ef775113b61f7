package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Platform;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.Replica;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fsyncs the logs of topics with {@code fsync=interval}, and saves the recovery points of all logs
 * once per second. A failed fsync stops its replica. Thread-safe.
 */
final class LogFlusher {

  private static final Logger LOG = LoggerFactory.getLogger(LogFlusher.class);

  private static final long SAVE_INTERVAL_MILLIS = 1000;
  private static final long TICK_MILLIS = 10;

  private final HardStateStore hardState;
  private final Supplier<List<Replica>> running;
  private final ScheduledExecutorService executor;
  private final AtomicBoolean ticking = new AtomicBoolean();

  /** Replicas whose last fsync is still running or started less than one interval ago. */
  private final Set<Replica> recentlySynced = ConcurrentHashMap.newKeySet();

  LogFlusher(
      HardStateStore hardState,
      Supplier<List<Replica>> running,
      ScheduledExecutorService executor) {
    this.hardState = hardState;
    this.running = running;
    this.executor = executor;
    repeat(() -> saveRecoveryPoints(running.get()), SAVE_INTERVAL_MILLIS);
  }

  /** Starts the fsync timer with the first log that needs it, to keep other brokers idle. */
  void started(Replica replica) {
    if (usesInterval(replica) && ticking.compareAndSet(false, true)) {
      repeat(this::syncDueLogs, TICK_MILLIS);
    }
  }

  boolean hasPolicy(Replica replica, LogConfig wanted) {
    LogConfig config = replica.log().config();
    boolean acksBeforeFsync = wanted.fsync() != FsyncPolicy.ALWAYS;
    return config.fsync() == wanted.fsync()
        && config.fsyncIntervalMillis() == wanted.fsyncIntervalMillis()
        && hardState.state(replica.spec().groupId()).acksBeforeFsync(acksBeforeFsync)
            == acksBeforeFsync;
  }

  /**
   * Switches the fsync policy of a replica, which must keep running meanwhile.
   *
   * <p>Whenever the power fails, the hard state must say whether acknowledged entries may be lost.
   * So it is marked before the first entry skips its fsync, and cleared only after the last one has
   * been fsynced.
   */
  void setPolicy(Replica replica, LogConfig wanted) throws IOException {
    String raftGroup = replica.spec().groupId();
    if (wanted.fsync() != FsyncPolicy.ALWAYS) {
      hardState.saveAcksBeforeFsync(raftGroup, true);
      replica.log().setFsync(wanted.fsync(), wanted.fsyncIntervalMillis());
      started(replica);
      return;
    }
    replica.log().setFsync(FsyncPolicy.ALWAYS, 0);
    try {
      replica.log().sync();
    } catch (IOException e) {
      replica.storageFailed(e);
      throw e;
    }
    hardState.saveAcksBeforeFsync(raftGroup, false);
  }

  private void repeat(Runnable task, long millis) {
    executor.scheduleWithFixedDelay(task, millis, millis, TimeUnit.MILLISECONDS);
  }

  private static boolean usesInterval(Replica replica) {
    return replica.log().config().fsync() == FsyncPolicy.INTERVAL;
  }

  private void syncDueLogs() {
    for (Replica replica : running.get()) {
      if (usesInterval(replica) && replica.log().dirty() && recentlySynced.add(replica)) {
        long intervalMillis = replica.log().config().fsyncIntervalMillis();
        long nextNanos =
            Platform.current().nanoTime() + TimeUnit.MILLISECONDS.toNanos(intervalMillis);
        executor.execute(() -> sync(replica, nextNanos));
      }
    }
  }

  private void sync(Replica replica, long nextNanos) {
    try {
      replica.log().sync();
    } catch (IOException | RuntimeException e) {
      replica.storageFailed(e);
    }
    executor.schedule(
        () -> recentlySynced.remove(replica),
        nextNanos - Platform.current().nanoTime(),
        TimeUnit.NANOSECONDS);
  }

  /** Saves the recovery points that have changed. On failure, the older ones remain valid. */
  void saveRecoveryPoints(List<Replica> replicas) {
    Map<String, PartitionLog> changed = new HashMap<>();
    for (Replica replica : replicas) {
      String raftGroup = replica.spec().groupId();
      RecoveryPoint point = replica.log().recoveryPoint();
      if (point.index() > 0 && !point.equals(hardState.state(raftGroup).recoveryPoint())) {
        changed.put(raftGroup, replica.log());
      }
    }
    try {
      hardState.saveRecoveryPoints(
          changed.keySet(), raftGroup -> requireNonNull(changed.get(raftGroup)).recoveryPoint());
    } catch (IOException e) {
      LOG.error("Failed to save recovery points: {}", e.getMessage());
    }
  }
}
