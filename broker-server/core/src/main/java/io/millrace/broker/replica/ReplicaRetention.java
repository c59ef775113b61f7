package io.millrace.broker.replica;

import io.millrace.broker.io.Disk;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.repair.LogSalvage;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.checkpoint.DeleteDelay;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import java.io.IOException;

/**
 * Deletes the start of a running replica's log, and checks that nothing else has. Thread-safe. The
 * methods block on disk I/O.
 */
public final class ReplicaRetention {

  private final Replica replica;
  private final PartitionLog log;
  private final PrefixTruncator truncator;
  private final ReplicaStateMachine stateMachine;
  private final Disk disk;
  private final long lastIndexAtStart;

  ReplicaRetention(
      Replica replica, PrefixTruncator truncator, ReplicaStateMachine stateMachine, Disk disk) {
    this.replica = replica;
    this.log = replica.log();
    this.truncator = truncator;
    this.stateMachine = stateMachine;
    this.disk = disk;
    this.lastIndexAtStart = log.lastIndex();
  }

  /**
   * Deletes segments below an offset, as far as currently possible. See {@link PrefixTruncator}.
   *
   * @param onProgress called on any thread when another call can make progress
   * @return milliseconds until the next file deletion is due, or {@code Long.MAX_VALUE} if none is
   */
  public long deleteBelow(long logStartOffset, DeleteDelay delay, Runnable onProgress)
      throws IOException {
    // Until a record has expired, also keep segments that contain only control batches.
    return truncatePrefix(
        logStartOffset, logStartOffset == 0 ? 0 : Long.MAX_VALUE, delay, onProgress);
  }

  /**
   * Like {@link #deleteBelow}, for a log that contains only control batches.
   *
   * @param newestBytes how much of the log to keep for lagging followers
   */
  public void retainNewest(long newestBytes, DeleteDelay delay, Runnable onProgress)
      throws IOException {
    truncatePrefix(0, log.prefix().lastIndexBefore(newestBytes), delay, onProgress);
  }

  private long truncatePrefix(
      long logStartOffset, long maxIndexToDrop, DeleteDelay delay, Runnable onProgress)
      throws IOException {
    RaftNode node = replica.node;
    try {
      return truncator.advance(
          node.raftLog(), logStartOffset, maxIndexToDrop, node.appliedIndex(), delay, onProgress);
    } catch (LogFailedException | CorruptLogException e) {
      replica.storageFailed(e);
      throw e;
    }
  }

  /**
   * Checks the local log start offset against the replicated one. Without this check, lost segment
   * files would look like retention. If records are missing, the replica stops for repair.
   *
   * @return false if an operator has accepted their loss and the replicated log start offset must
   *     still be advanced
   */
  public boolean verifyLogStart() throws IOException {
    return replica.raftAppliedIndex() < lastIndexAtStart || compareLogStart();
  }

  boolean compareLogStart() throws IOException {
    // Read the local offset before the replicated one. Retention advances them in the opposite
    // order, so a deletion in between cannot look like a loss.
    long offset = log.firstStoredOffset();
    long first = log.firstIndex();
    if (stateMachine.isValidLogStart(offset)) {
      return true;
    }
    if (LogSalvage.isLossAcceptedBefore(disk, log.directory(), first)) {
      return false;
    }
    replica.reportCorruption(
        new CorruptLogException(
            log.directory(),
            first - 1,
            "the log starts at offset " + offset + ", but earlier records should still exist"));
    return true;
  }

  /** Waits for a deletion in progress, and allows no further one. */
  void stop() {
    truncator.stop();
  }
}
