package io.millrace.broker.raft.checkpoint;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes old segments from the start of a replica's log (Raft section 7). The steps must run in
 * this order:
 *
 * <ol>
 *   <li>Both checkpoint generations cover the last removed entry, so a restart can use either.
 *   <li>Raft advances its first index. Otherwise a leader would fail while reading the removed
 *       entries for a lagging follower.
 *   <li>The log drops the segments. In-flight reads can still use them.
 *   <li>After a delay, the {@link DiskLane} deletes the files, one segment at a time.
 * </ol>
 *
 * <p>Threading: {@link #advance} blocks on its own disk I/O, but never on a deletion in the lane.
 */
public final class PrefixTruncator {

  private static final Logger LOG = LoggerFactory.getLogger(PrefixTruncator.class);

  /** Raft's own view of where the log starts. */
  public interface RaftLog {
    /** Returns the first entry that Raft may still read. */
    long firstIndex();

    /**
     * Asks Raft to give up the entries before an index, once a checkpoint covers them. That can
     * take several calls. Does not block.
     *
     * @param urgent whether the checkpoint must not wait for its turn on the disk
     * @param onProgress called on any thread when another call can make progress
     */
    void releaseBefore(long index, boolean urgent, Runnable onProgress);
  }

  private final ReplicaFiles files;
  private final PartitionLog log;
  private final Checkpointer checkpointer;
  private final DiskLane lane;

  /** Held during disk I/O. */
  private final ReentrantLock lock = new ReentrantLock();

  @GuardedBy("lock")
  private boolean stopped;

  @GuardedBy("lock")
  private DeleteDelay delay = new DeleteDelay(0, 0); // That of the latest check.

  @GuardedBy("lock")
  private DiskLane.@Nullable Job deletion;

  @GuardedBy("lock")
  private @Nullable IOException deletionFailure;

  @GuardedBy("lock")
  private long bytesBeforeDeletionWasDue;

  public PrefixTruncator(ReplicaFiles files, Checkpointer checkpointer, DiskLane lane) {
    this.files = files;
    this.log = files.log();
    this.checkpointer = checkpointer;
    this.lane = lane;
  }

  /**
   * Performs the truncation steps that are currently possible.
   *
   * @param logStartOffset records below this offset may be removed
   * @param maxIndexToDrop entries above this index are always kept
   * @param appliedIndex Raft's applied index, which includes configuration entries
   * @param onProgress called on any thread when another call can make progress
   * @return milliseconds until the next file deletion is due, or {@code Long.MAX_VALUE} if none is
   */
  public long advance(
      RaftLog raft,
      long logStartOffset,
      long maxIndexToDrop,
      long appliedIndex,
      DeleteDelay delay,
      Runnable onProgress)
      throws IOException {
    if (!lock.tryLock()) {
      return Long.MAX_VALUE; // A deletion is running, and will report its progress.
    }
    try {
      if (stopped) {
        return Long.MAX_VALUE;
      }
      this.delay = delay;
      dropSegments(raft, logStartOffset, Math.min(maxIndexToDrop, appliedIndex), onProgress);
      files.configurations().truncatePrefix(log.prefix().firstReadableIndex());
      return scheduleDeletion(onProgress);
    } finally {
      lock.unlock();
    }
  }

  @GuardedBy("lock")
  private void dropSegments(
      RaftLog raft, long logStartOffset, long maxIndexToDrop, Runnable onProgress)
      throws IOException {
    log.prefix().closeActiveBelow(logStartOffset);
    long wanted = log.prefix().firstIndexAbove(logStartOffset, maxIndexToDrop);
    if (wanted > log.firstIndex()) {
      boolean urgent = delay.limitsBytes();
      if (urgent) {
        checkpointer.expedite();
      }
      CheckpointStore checkpoints = files.checkpoints();
      if (checkpoints.newestIndex() >= wanted - 1 && checkpoints.oldestIndex() < wanted - 1) {
        checkpoints.copyNewest();
      }
      long released = Math.min(raft.firstIndex() - 1, checkpoints.oldestIndex());
      long first = log.prefix().firstIndexAbove(logStartOffset, Math.min(maxIndexToDrop, released));
      if (first > log.firstIndex()) {
        LOG.debug(
            "{}: advancing the first log index to {} from {}",
            files.name(),
            first,
            log.firstIndex());
        assert first - 1 <= checkpoints.oldestIndex()
            : "a restart from either checkpoint finds all entries after it";
        log.prefix().drop(first);
      }
      if (first < wanted) {
        raft.releaseBefore(wanted, urgent, onProgress);
      }
    }
  }

  /**
   * Submits the deletion of the oldest dropped segment if it is due.
   *
   * @throws IOException if the previous attempt has failed
   */
  @GuardedBy("lock")
  private long scheduleDeletion(Runnable onProgress) throws IOException {
    long untilDue = nanosUntilDeletion();
    if (untilDue == Long.MAX_VALUE) {
      return Long.MAX_VALUE;
    }

    if (untilDue > 0) {
      bytesBeforeDeletionWasDue = storedBytes();
      return TimeUnit.NANOSECONDS.toMillis(untilDue) + 1;
    }
    if (deletion == null) {
      deletion = lane.submit(() -> deleteSegments(onProgress));
    }
    if (isDeletionOverdue()) {
      deletion.expedite();
    }
    if (deletionFailure != null) {
      throw deletionFailure;
    }
    return Long.MAX_VALUE;
  }

  /**
   * A deletion stops waiting for its turn after twice the delay, or once the files have grown by
   * {@link DeleteDelay#maxWaitingBytes} since it was due. On a full disk, that is at once.
   */
  @GuardedBy("lock")
  private boolean isDeletionOverdue() {
    long lateNanos = -nanosUntilDeletion();
    long grownBytes = Math.max(0, storedBytes() - bytesBeforeDeletionWasDue);
    return lateNanos >= delay.nanos() || (lateNanos >= 0 && grownBytes >= delay.maxWaitingBytes());
  }

  private long storedBytes() {
    return log.prefix().recordBytes() + log.prefix().droppedBytes();
  }

  @GuardedBy("lock")
  private long nanosUntilDeletion() {
    return log.prefix()
        .nanosUntilDeletion(delay.nanos(), delay.maxWaitingBytes(), delay.minNanos());
  }

  /** Deletes one segment, and then all that are overdue. Runs in the lane. */
  private void deleteSegments(Runnable onProgress) {
    lock.lock();
    try {
      deletion = null;
      deletionFailure = null;
      boolean due = !stopped && nanosUntilDeletion() <= 0;
      while (due) {
        log.prefix().deleteOldest();
        due = isDeletionOverdue();
      }
    } catch (IOException e) {
      deletionFailure = e;
      return; // The next periodic check reports it and tries again.
    } finally {
      lock.unlock();
    }
    onProgress.run();
  }

  /** Waits for a running call and disables later ones, so that the files can be reopened safely. */
  public void stop() {
    lock.lock();
    try {
      stopped = true;
    } finally {
      lock.unlock();
    }
  }
}
