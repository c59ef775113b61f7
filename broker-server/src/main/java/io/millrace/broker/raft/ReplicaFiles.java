package io.millrace.broker.raft;

import io.millrace.broker.io.Disk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What a replica finds on disk when it starts, and whether it may take part with that. Knows
 * nothing of JRaft, so that every point at which a broker can die is tried without it.
 *
 * <p>Threads: the one that starts the replica. Durability: when {@link #open} returns, the log is
 * what the replica may stand by; when it throws, a replica that must not vote is marked so.
 *
 * @param checkpoint what the state machine starts from, null = from the log's first entry
 */
public record ReplicaFiles(PartitionLog log, CheckpointStore checkpoints, Checkpoint checkpoint) {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaFiles.class);

  /**
   * Opens the files of a replica.
   *
   * @param failedAbove the last life's log failed in this process: nothing above this mark of its
   *     may be kept; null = it did not. For later processes the votes files say so, and the log
   *     keeps a note of its own
   * @param tailMayBeLost the machine went down, and what the last life of this replica wrote and
   *     did not sync may be gone
   */
  static ReplicaFiles open(
      RaftContext context,
      ReplicaSpec spec,
      LogListener listener,
      RecoveryPoint failedAbove,
      boolean tailMayBeLost)
      throws ReplicaNotStartedException {
    return new Opening(context.disk(), context.hardState(), spec, context.rebooted())
        .open(listener, failedAbove, tailMayBeLost);
  }

  /**
   * @param bootChanged see {@link RaftContext}
   */
  public record Opening(Disk disk, HardStateStore votes, ReplicaSpec spec, boolean bootChanged) {

    public ReplicaFiles open(LogListener listener, RecoveryPoint failedNow, boolean tailMayBeLost)
        throws ReplicaNotStartedException {
      HardState state = votes.state(spec.groupId());
      boolean startedBefore = votes.contains(spec.groupId());
      boolean always = spec.logConfig().fsync() == FsyncPolicy.ALWAYS;
      if (state.health() == StoredHealth.STORED_DAMAGED && tailMayBeLost && !always) {
        throw mustNotVote(state.reason() + "; then the machine went down");
      }
      if (state.health() != StoredHealth.STORED_OK) {
        throw new ReplicaNotStartedException(state.reason(), false, null);
      }
      if (!startedBefore && !spec.isInitialVoter()) {
        throw new ReplicaNotStartedException(
            "it joined " + spec.name() + " later, and nothing is known of its votes", false, null);
      }
      if (startedBefore && tailMayBeLost && !always) {
        throw suspect("the machine went down before its log was on disk");
      }
      if (state.failedAbove() != null && !always) {
        throw suspect("an fsync failed");
      }
      RecoveryPoint failedAbove = failedNow != null ? failedNow : state.failedAbove();
      CheckpointStore checkpoints;
      PartitionLog log;
      long checkpointIndex = 0;
      try {
        if (startedBefore && !hasSegments()) {
          throw mustNotVote("no segment is left in " + spec.directory());
        }
        checkpoints = CheckpointStore.open(disk, spec.directory());
        checkpointIndex =
            checkpoints.checkpoints().isEmpty() ? 0 : checkpoints.checkpoints().get(0).getIndex();
        log =
            PartitionLog.open(
                disk,
                spec.directory(),
                spec.identity(),
                spec.logConfig(),
                new RecoveryHint(
                    checkpointIndex, state.recoveryPoint(), bootChanged || failedAbove != null),
                listener);
      } catch (CorruptLogException e) {
        throw damaged(e);
      } catch (LogFormatException e) {
        throw new ReplicaNotStartedException(e.getMessage(), false, e);
      } catch (LogFailedException e) {
        throw fsyncFailed(checkpointIndex, e);
      } catch (IOException e) {
        throw new ReplicaNotStartedException(
            "cannot open " + spec.directory() + ": " + e.getMessage(), true, e);
      }
      boolean usable = false;
      try {
        if (!startedBefore) {
          if (log.lastIndex() > 0 && spec.initialVoters().size() > 1) {
            throw new ReplicaNotStartedException(
                "it has entries, and nothing is known of its votes: stop the broker, move "
                    + spec.directory()
                    + " away, and start it; then it is replaced",
                false,
                null);
          }
          // From here on this replica may vote, so an empty directory means lost data.
          store(() -> votes.saveVote(spec.groupId(), 0, ""));
        }
        refuseIfCutBelowWhatWasAcknowledged(log);
        if (failedAbove != null) {
          cutBack(log, failedAbove.index());
          store(() -> votes.clearSyncFailure(spec.groupId()));
        }
        ReplicaFiles files = new ReplicaFiles(log, checkpoints, choose(checkpoints, log));
        usable = true;
        return files;
      } finally {
        if (!usable) {
          closeQuietly(log);
        }
      }
    }

    /**
     * The fsync of what was found failed. After a loss of power the marks that are left can be
     * older than what was acknowledged, also with always, so to cut back to them and go on would
     * forget it.
     */
    private ReplicaNotStartedException fsyncFailed(long checkpointIndex, LogFailedException cause)
        throws ReplicaNotStartedException {
      RecoveryPoint found = cause.lastSynced();
      RecoveryPoint onDisk =
          found != null && found.index() >= checkpointIndex
              ? found
              : new RecoveryPoint(checkpointIndex, 0, 0);
      store(() -> votes.saveSyncFailure(spec.groupId(), onDisk));
      return suspect("an fsync failed at the start: " + cause.getMessage());
    }

    private boolean hasSegments() throws IOException {
      // A directory that is gone while the broker runs is lost like one that is gone at its start.
      return disk.exists(spec.directory())
          && disk.list(spec.directory()).stream()
              .anyMatch(path -> path.getFileName().toString().endsWith(".log"));
    }

    private interface Change {
      void run() throws IOException;
    }

    private static void store(Change change) throws ReplicaNotStartedException {
      try {
        change.run();
      } catch (IOException e) {
        throw new ReplicaNotStartedException(e.getMessage(), true, e);
      }
    }

    /**
     * With always, nothing above the sync mark was acknowledged; with the other policies it may
     * have been, so a replica that lost it must not help to elect a leader without it.
     */
    private void refuseIfCutBelowWhatWasAcknowledged(PartitionLog log)
        throws ReplicaNotStartedException {
      if (log.recovery().truncatedAfterSyncFailure()
          && spec.logConfig().fsync() != FsyncPolicy.ALWAYS) {
        throw suspect("an fsync failed, and the log was cut back to " + log.lastIndex());
      }
    }

    private void cutBack(PartitionLog log, long mark) throws ReplicaNotStartedException {
      long keep = Math.max(mark, log.firstIndex() - 1);
      if (log.lastIndex() <= keep) {
        return;
      }
      LOG.warn(
          "{}: cutting the log from {} back to {}, the last entry known to be on disk",
          spec.name(),
          log.lastIndex(),
          keep);
      try {
        log.truncateSuffix(keep);
      } catch (IOException e) {
        throw new ReplicaNotStartedException(
            "the log cannot be cut back to entry " + keep + ": " + e.getMessage(), true, e);
      }
    }

    private Checkpoint choose(CheckpointStore checkpoints, PartitionLog log)
        throws ReplicaNotStartedException {
      checkpoints
          .corruptFiles()
          .forEach(d -> LOG.warn("{}: {} is not used: {}", spec.name(), d.file(), d.reason()));
      if (checkpoints.checkpoints().isEmpty()) {
        if (log.firstIndex() > 1) {
          throw mustNotVote(
              "no checkpoint can be read and the log begins at index " + log.firstIndex());
        }
        return null;
      }
      Checkpoint newest = checkpoints.checkpoints().get(0);
      // Its own entry may have left the log as the last of those that did.
      boolean inFrontOfLog =
          newest.getIndex() == log.firstIndex() - 1
              && (log.lastIndex() < log.firstIndex()
                  || log.termAt(log.firstIndex()) >= newest.getTerm());
      if (!inFrontOfLog && log.termAt(newest.getIndex()) != newest.getTerm()) {
        // The log was on disk up to there when the checkpoint was written.
        throw mustNotVote(
            "checkpoint at entry "
                + newest.getIndex()
                + " of term "
                + newest.getTerm()
                + " is not in the log, which ends at "
                + log.lastIndex());
      }
      return newest;
    }

    /** Entries of the log cannot be read; what they were, other replicas know. */
    ReplicaNotStartedException damaged(CorruptLogException damage) {
      String reason = "damaged log: " + damage.getMessage();
      return refuse(
          reason, damage, () -> votes.saveCorruption(spec.groupId(), damage.firstIndex(), reason));
    }

    private ReplicaNotStartedException mustNotVote(String reason) {
      return refuse(
          reason,
          null,
          () -> votes.saveHealth(spec.groupId(), StoredHealth.STORED_NO_VOTE, reason));
    }

    /** The log is whole, but its tail may be shorter than what was acknowledged. */
    private ReplicaNotStartedException suspect(String reason) {
      return refuse(
          reason,
          null,
          () -> votes.saveHealth(spec.groupId(), StoredHealth.STORED_SUSPECT, reason));
    }

    private ReplicaNotStartedException refuse(String reason, Exception cause, Change health) {
      LOG.error("{}: {}; the replica does not vote until that is repaired", spec.name(), reason);
      try {
        health.run();
      } catch (IOException e) {
        // Nothing is lost: the next start finds the same again.
        return new ReplicaNotStartedException(
            reason + "; its health cannot be stored: " + e.getMessage(), true, e);
      }
      return new ReplicaNotStartedException(reason, false, cause);
    }
  }

  static void closeQuietly(PartitionLog log) {
    try {
      log.close();
    } catch (IOException e) {
      LOG.warn("log not closed cleanly: {}", e.getMessage());
    }
  }
}
