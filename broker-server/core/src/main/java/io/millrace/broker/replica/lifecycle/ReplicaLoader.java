package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.Damage;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.repair.TermCheck;
import java.io.IOException;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens a replica's files and decides whether it may join its Raft group.
 *
 * <p>Raft assumes that a voter never forgets an entry it has acknowledged. If that may have
 * happened, the replica is durably marked unhealthy and must be repaired first.
 *
 * @param cacheLost whether the last run has crashed, and its unsynced bytes may be lost
 * @param hasPeers whether the metadata shows other replicas, for one of which this one may have
 *     voted. After a restart it can be stale, so the log's own configuration counts too.
 */
record ReplicaLoader(
    Disk disk, HardStateStore hardState, ReplicaSpec spec, boolean cacheLost, boolean hasPeers) {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaLoader.class);

  /**
   * Recovers the log and selects the checkpoint to start from.
   *
   * @param tailMayBeLost whether this is the replica's first start after a possible power loss
   * @throws ReplicaNotStartedException if the replica must not vote
   * @throws IOException if an I/O error occurs; the caller may retry
   */
  ReplicaFiles load(LogListener listener, boolean tailMayBeLost)
      throws IOException, ReplicaNotStartedException {
    HardState state = hardState.state(spec.groupId());
    boolean firstStart = !hardState.contains(spec.groupId());
    if (!firstStart) {
      checkMayRestart(state, tailMayBeLost);
    } else if (!spec.isInitialVoter()) {
      throw new ReplicaNotStartedException(
          "the replica is not an initial voter and has no hard state");
    }
    CheckpointStore checkpoints = CheckpointStore.open(disk, spec.directory());
    PartitionLog log = openLog(state, checkpoints, listener);
    try {
      if (firstStart) {
        initializeHardState(log);
      }
      if (log.recovery().truncatedAfterSyncFailure() && !spec.syncsBeforeAck(state)) {
        throw suspect("an fsync failed and the log was truncated to index " + log.lastIndex());
      }
      damage().truncateAfterSyncFailure(log);
      if (log.config().fsync() != FsyncPolicy.ALWAYS && !state.acksBeforeFsync(false)) {
        hardState.saveAcksBeforeFsync(spec.groupId(), true);
      }
      Checkpoint checkpoint = selectCheckpoint(checkpoints, log);
      var configurations = new ConfigurationHistory();
      try {
        configurations.load(log, checkpoint);
        if (hasPeers || configurations.newestPeers().size() > 1) {
          checkTerms(log, checkpoints.newestIndex(), state.term());
        }
      } catch (CorruptLogException e) {
        throw corrupt(e); // Recovery trusted a closed segment by its footer.
      }
      return new ReplicaFiles(spec.displayName(), log, checkpoints, checkpoint, configurations);
    } catch (IOException | ReplicaNotStartedException | RuntimeException e) {
      try (log) {
        throw e;
      }
    }
  }

  private void checkMayRestart(HardState state, boolean tailMayBeLost)
      throws IOException, ReplicaNotStartedException {
    boolean acksMayBeLost = tailMayBeLost && !spec.syncsBeforeAck(state);
    if (acksMayBeLost && state.health() == StoredHealth.STORED_CORRUPT) {
      throw mustResync(state.reason() + "; then the machine went down");
    }
    if (!state.isHealthy()) {
      throw new ReplicaNotStartedException(state.reason());
    }
    if (acksMayBeLost) {
      Probe.mark(Mark.UNSYNCED_TAIL);
      throw suspect("the machine or its volume went down before the log was fsynced");
    }
    if (state.syncFailed() && !spec.syncsBeforeAck(state)) {
      throw suspect("an fsync failed");
    }
    if (!disk.exists(spec.directory())
        || disk.list(spec.directory()).stream().noneMatch(p -> p.toString().endsWith(".log"))) {
      throw mustResync("no segment is left in " + spec.directory());
    }
  }

  private PartitionLog openLog(HardState state, CheckpointStore checkpoints, LogListener listener)
      throws IOException, ReplicaNotStartedException {
    RecoveryHint hint =
        new RecoveryHint(
            checkpoints.newestIndex(), state.recoveryPoint(), cacheLost || state.syncFailed());
    // The spec may come from an old metadata checkpoint, so it must not weaken the last policy.
    LogConfig config =
        spec.syncsBeforeAck(state)
            ? spec.logConfig().withFsync(FsyncPolicy.ALWAYS, 0)
            : spec.logConfig();
    try {
      return PartitionLog.open(disk, spec.directory(), spec.identity(), config, hint, listener);
    } catch (CorruptLogException e) {
      throw corrupt(e);
    } catch (LogFormatException e) {
      throw new ReplicaNotStartedException(requireNonNull(e.getMessage()));
    } catch (LogFailedException e) {
      // After power loss the stored recovery point can precede acknowledged entries, even with
      // fsync=always. Truncating to it is therefore not enough.
      String reason = "an fsync failed during startup: " + e.getMessage();
      boolean knowsEnd = e.lastSynced() != null && spec.syncsBeforeAck(state);
      LogEnd floor = knowsEnd ? new LogEnd(e.lastTerm(), e.lastIndex()) : null;
      damage().lostTail(reason, floor, checkpoints.durablePoint(e.lastSynced()));
      throw new ReplicaNotStartedException(reason);
    }
  }

  private void initializeHardState(PartitionLog log)
      throws IOException, ReplicaNotStartedException {
    if (log.lastIndex() > 0 && hasPeers) {
      throw new ReplicaNotStartedException(
          "the replica has entries but no hard state; to replace it, stop the broker, move "
              + spec.directory()
              + " away and restart");
    }
    // From now on the replica may vote, so an empty directory indicates data loss.
    hardState.saveVote(spec.groupId(), 0, "");
  }

  private @Nullable Checkpoint selectCheckpoint(CheckpointStore store, PartitionLog log)
      throws IOException, ReplicaNotStartedException {
    for (CheckpointStore.CorruptFile corrupt : store.corruptFiles()) {
      LOG.warn("{}: ignoring {}: {}", spec.displayName(), corrupt.file(), corrupt.reason());
    }
    long first = log.firstIndex();
    if (store.checkpoints().isEmpty()) {
      if (first > 1) {
        throw mustResync("no checkpoint can be read and the log starts at index " + first);
      }
      return null;
    }
    Checkpoint newest = store.checkpoints().get(0);
    long index = newest.getIndex();
    boolean precedesLog =
        index == first - 1 && (log.lastIndex() < first || log.termAt(first) >= newest.getTerm());
    if (!precedesLog && log.termAt(index) != newest.getTerm()) {
      // The log was fsynced up to this entry before the checkpoint was written.
      throw mustResync(
          "checkpoint at entry " + index + " is not in the log, which ends at " + log.lastIndex());
    }
    return newest;
  }

  private void checkTerms(PartitionLog log, long checkpointIndex, long currentTerm)
      throws IOException, ReplicaNotStartedException {
    OptionalLong impossible = TermCheck.firstImpossibleEntry(log, checkpointIndex, currentTerm);
    if (impossible.isPresent()) {
      Probe.mark(Mark.IMPOSSIBLE_TERM);
      long index = impossible.getAsLong();
      throw mustResync("corrupt log: entry " + index + " cannot have term " + log.termAt(index));
    }
  }

  /** Marks the replica for repair of an unreadable range. */
  ReplicaNotStartedException corrupt(CorruptLogException corruption) throws IOException {
    String reason = "corrupt log: " + corruption.getMessage();
    Probe.mark(Mark.CORRUPTION);
    damage().corrupt(corruption.firstIndex(), reason);
    return new ReplicaNotStartedException(reason);
  }

  /** Marks a replica that may have lost entries anywhere in its log. */
  private ReplicaNotStartedException mustResync(String reason) throws IOException {
    Probe.mark(Mark.CORRUPTION);
    damage().lostEntries(reason);
    return new ReplicaNotStartedException(reason);
  }

  /** Marks a replica that may have lost entries only from its tail. */
  private ReplicaNotStartedException suspect(String reason) throws IOException {
    damage().lostTail(reason);
    return new ReplicaNotStartedException(reason);
  }

  private Damage damage() {
    return hardState.damage(spec.groupId());
  }
}
