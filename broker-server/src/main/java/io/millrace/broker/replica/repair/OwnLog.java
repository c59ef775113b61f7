package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.repair.LogSalvage;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The log of a replica that is refilled: opens what of it may be kept, and remembers what a failed
 * fsync has put in doubt.
 *
 * <p>Owns: the log while it is open. Threads: the refill's; {@link #get} from any.
 *
 * <p>Durability: none before {@link PartitionLog#sync}; nothing is acknowledged until then.
 */
final class OwnLog {

  private static final Logger LOG = LoggerFactory.getLogger(OwnLog.class);

  private final Disk disk;
  private final HardStateStore votes;
  private final ReplicaSpec spec;
  private final LogListener listener;
  private final LogSalvage salvage;
  private volatile PartitionLog log;
  private RecoveryPoint failedAbove;

  /**
   * @param failedAbove above this mark nothing may be kept, because an fsync failed; null = none
   *     did
   */
  OwnLog(
      Disk disk,
      HardStateStore votes,
      ReplicaSpec spec,
      LogListener listener,
      LogSalvage salvage,
      RecoveryPoint failedAbove) {
    this.disk = disk;
    this.votes = votes;
    this.spec = spec;
    this.listener = listener;
    this.salvage = salvage;
    this.failedAbove = failedAbove;
  }

  /** Null while it is not open. */
  PartitionLog get() {
    return log;
  }

  /** Whether an fsync failed, and what it covered has not been cut off yet. */
  boolean inDoubt() {
    return failedAbove != null || votes.state(spec.groupId()).failedAbove() != null;
  }

  /** Opens what is whole, and sets aside the rest. */
  void open() throws IOException {
    HardState state = votes.state(spec.groupId());
    failedAbove = failedAbove == null ? state.failedAbove() : failedAbove;
    boolean joins = state.health() == StoredHealth.STORED_JOINS;
    // One that joins has acknowledged nothing: what it has is the begin of an earlier attempt.
    if (joins || state.health() == StoredHealth.STORED_SUSPECT) {
      try {
        log = open(new RecoveryHint(newestCheckpoint(), state.recoveryPoint(), true));
      } catch (CorruptLogException e) {
        if (!joins) {
          votes.saveHealth(
              spec.groupId(), StoredHealth.STORED_NO_VOTE, "damaged log: " + e.getMessage());
        }
        log = openWhole();
      }
    } else {
      log = openWhole();
    }
    if (failedAbove != null && failedAbove.index() < log.lastIndex()) {
      log.truncateSuffix(Math.max(failedAbove.index(), log.firstIndex() - 1));
    }
    // Once: what comes later is copied, and not from before the failure.
    failedAbove = null;
    votes.clearSyncFailure(spec.groupId());
  }

  private PartitionLog openWhole() throws IOException {
    forgetMark();
    salvage.run(failedAbove == null ? LogSalvage.ALL_SYNCED : failedAbove.index());
    return open(RecoveryHint.NONE);
  }

  /** Before anything is moved: with the old mark in force what is gone would be damage again. */
  private void forgetMark() throws IOException {
    listener.lowerRecoveryPoint(new RecoveryPoint(0, 0, 0));
  }

  /**
   * Opens a log that was repaired in place.
   *
   * @throws CorruptLogException another place is damaged
   */
  void openRepaired(boolean bootChanged) throws IOException {
    RecoveryPoint mark = votes.state(spec.groupId()).recoveryPoint();
    log = open(new RecoveryHint(newestCheckpoint(), mark, bootChanged));
  }

  /** Without a sync per append: nothing is acknowledged before all is synced. */
  private PartitionLog open(RecoveryHint hint) throws IOException {
    LogConfig config = new LogConfig(FsyncPolicy.OS, 0, spec.logConfig().segmentBytes());
    try {
      return PartitionLog.open(disk, spec.directory(), spec.identity(), config, hint, listener);
    } catch (LogFailedException e) {
      // What a checkpoint speaks of was on disk before it was, whatever marks are left.
      RecoveryPoint found = e.lastSynced();
      long checkpoint = newestCheckpoint();
      rememberFailedSync(
          found != null && found.index() >= checkpoint
              ? found
              : new RecoveryPoint(checkpoint, 0, 0));
      throw e;
    }
  }

  private long newestCheckpoint() throws IOException {
    List<Checkpoint> all = CheckpointStore.open(disk, spec.directory()).checkpoints();
    return all.isEmpty() ? 0 : all.get(0).getIndex();
  }

  /** Ends it before an entry. What stood there was perhaps committed once, and is set aside. */
  void setAsideFrom(long index) throws IOException {
    close();
    forgetMark();
    salvage.quarantineFrom(index);
    log = open(RecoveryHint.NONE);
  }

  /** Something failed while it was written: an fsync, perhaps. */
  void closeAfterFailure() {
    if (log != null && log.durabilityUnknown()) {
      rememberFailedSync(log.recoveryPoint());
    }
    close();
  }

  void close() {
    PartitionLog open = log;
    log = null;
    if (open != null) {
      try {
        open.close();
      } catch (IOException e) {
        LOG.warn("{}: log not closed cleanly: {}", spec.name(), e.getMessage());
        if (open.durabilityUnknown()) {
          rememberFailedSync(open.recoveryPoint());
        }
      }
    }
  }

  /**
   * An fsync failed: what is above a mark can be read, a later fsync would say nothing about it,
   * and so it must not be kept. The log's own note of that may not have been written.
   */
  private void rememberFailedSync(RecoveryPoint mark) {
    if (failedAbove == null || mark.index() < failedAbove.index()) {
      failedAbove = mark;
    }
    try {
      votes.saveSyncFailure(spec.groupId(), failedAbove);
    } catch (IOException e) {
      LOG.error("{}: that an fsync failed cannot be stored", spec.name(), e);
    }
  }
}
