package io.millrace.broker.raft.storage;

import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.message.StoredHealth;
import org.jspecify.annotations.Nullable;

/**
 * The persistent state of a replica apart from its log: Raft's {@code currentTerm} and {@code
 * votedFor} (Raft figure 2), plus any known storage faults. A read-only view of a stored record.
 */
public record HardState(GroupRecord record) {

  /** The state of a replica that has never started. */
  public static final HardState NEW = new HardState(GroupRecord.getDefaultInstance());

  /** Returns the latest term this replica has seen. */
  public long term() {
    return record.getTerm();
  }

  /** Returns the peer that received this replica's vote in that term, or an empty string. */
  public String votedFor() {
    return record.getVotedFor();
  }

  public StoredHealth health() {
    return record.getHealth();
  }

  /** Returns whether the replica may participate in Raft. */
  public boolean isHealthy() {
    return health() == StoredHealth.STORED_OK;
  }

  /** Returns whether the replica is new and must copy the log before it becomes a member. */
  public boolean isJoining() {
    return health() == StoredHealth.STORED_JOINING;
  }

  /**
   * Returns whether the replica may have acknowledged entries that it has not fsynced.
   *
   * @param ifUnknown the answer for a replica that has always followed its topic's first policy
   */
  public boolean acksBeforeFsync(boolean ifUnknown) {
    return record.hasAcksBeforeFsync() ? record.getAcksBeforeFsync() : ifUnknown;
  }

  /** Returns why the replica is unhealthy, or an empty string. */
  public String reason() {
    return record.getReason();
  }

  /** Returns an unreadable index if the health is {@code STORED_CORRUPT}, otherwise 0. */
  public long corruptIndex() {
    return record.getCorruptIndex();
  }

  /** Returns the position up to which the log is known to be fsynced, or null. */
  public @Nullable RecoveryPoint recoveryPoint() {
    return record.getRecoveryIndex() == 0
        ? null
        : new RecoveryPoint(
            record.getRecoveryIndex(), record.getRecoverySegment(), record.getRecoveryPosition());
  }

  /** Returns whether an fsync of the log failed and the log has not been truncated since. */
  public boolean syncFailed() {
    return syncFailedAfter() >= 0;
  }

  /**
   * Returns the last durable index before a failed fsync, or -1. Later entries may exist only in
   * the page cache, even if another fsync succeeds.
   */
  public long syncFailedAfter() {
    return record.getSyncFailedFrom() - 1;
  }

  /**
   * Returns what the log of an unhealthy replica must reach before it votes; see {@link Damage}.
   * Without a stored floor it is the end of the term, because the term is always fsynced before an
   * entry of it is acknowledged.
   */
  public LogEnd floor() {
    if (isJoining()) {
      return LogEnd.EMPTY;
    }
    return record.hasFloor()
        ? new LogEnd(record.getFloor().getTerm(), record.getFloor().getIndex())
        : LogEnd.ofTerm(term());
  }

  public boolean lossPermitted() {
    return lossPermittedFrom() >= 0;
  }

  /** Returns an offset that the log had reached before it lost entries, or 0. */
  public long knownNextOffset() {
    return record.getKnownNextOffset();
  }

  /** Returns the offset from which an operator accepts the loss of unrecoverable records, or -1. */
  public long lossPermittedFrom() {
    return record.getLossPermittedFrom() - 1;
  }

  /** Returns the first index of the last segment verified by an unfinished scrub pass, or 0. */
  public long scrubbedSegment() {
    return record.getScrubbedSegment();
  }

  /** Returns the end of the last scrub pass in epoch milliseconds, or 0 if none is recorded. */
  public long lastScrubMillis() {
    return record.getLastScrubMillis();
  }
}
