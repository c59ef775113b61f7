package io.millrace.broker.raft.checkpoint;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.jraft.CheckpointSnapshotStorage;
import io.millrace.broker.jraft.SegmentLogStorage;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.jraft.NodeHooks;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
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
 *   <li>JRaft advances its first index. Otherwise a leader would fail while reading the removed
 *       entries for a lagging follower.
 *   <li>The log drops the segments. In-flight reads can still use them.
 *   <li>After a delay, the {@link DiskLane} deletes the files, one segment at a time.
 * </ol>
 *
 * <p>JRaft truncates only up to its second-newest snapshot, or up to the newest if nothing has been
 * applied since (see {@code LogManagerImpl.setSnapshot}). By default it snapshots at the applied
 * index, which would hide retained entries from lagging followers. This class instead saves two
 * snapshots, at the last removed entry and at the next one, so that JRaft's view matches the files.
 *
 * <p>Threading: {@link #advance} blocks on its own disk I/O, but never on a deletion in the lane.
 * {@link #save} runs on the state machine thread, and does not block.
 */
public final class PrefixTruncator {

  private static final Logger LOG = LoggerFactory.getLogger(PrefixTruncator.class);

  /** A truncation that JRaft has not performed within this time is requested again. */
  private static final long PENDING_TIMEOUT_MILLIS = 30_000;

  private final ReplicaFiles files;
  private final PartitionLog log;
  private final SegmentLogStorage storage;
  private final CheckpointSnapshotStorage snapshots;
  private final Checkpointer checkpointer;
  private final DiskLane lane;
  private final AtomicBoolean snapshotInFlight = new AtomicBoolean();

  /**
   * The first index that JRaft will have after the pending truncation. Repeating the request in the
   * meantime could fill that thread's ring buffer and make JRaft reject appends.
   */
  private volatile long pendingFirstIndex;

  private volatile long pendingSinceNanos;

  /** Index of the first entry to keep. */
  private volatile long target = 1;

  /** Whether the checkpoint for the truncation must not wait for its turn on the disk. */
  private volatile boolean urgent;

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

  public PrefixTruncator(
      ReplicaFiles files,
      SegmentLogStorage storage,
      CheckpointSnapshotStorage snapshots,
      Checkpointer checkpointer,
      DiskLane lane) {
    this.files = files;
    this.log = files.log();
    this.storage = storage;
    this.snapshots = snapshots;
    this.checkpointer = checkpointer;
    this.lane = lane;
  }

  /**
   * Performs the truncation steps that are currently possible.
   *
   * @param logStartOffset records below this offset may be removed
   * @param maxIndexToDrop entries above this index are always kept
   * @param appliedIndex JRaft's applied index, which includes configuration entries
   * @param onProgress called on any thread when another call can make progress
   * @return milliseconds until the next file deletion is due, or {@code Long.MAX_VALUE} if none is
   */
  public long advance(
      NodeImpl node,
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
      dropSegments(node, logStartOffset, Math.min(maxIndexToDrop, appliedIndex), onProgress);
      files.configurations().truncatePrefix(log.prefix().firstReadableIndex());
      return scheduleDeletion(onProgress);
    } finally {
      lock.unlock();
    }
  }

  @GuardedBy("lock")
  private void dropSegments(
      NodeImpl node, long logStartOffset, long maxIndexToDrop, Runnable onProgress)
      throws IOException {
    log.prefix().closeActiveBelow(logStartOffset);
    long wanted = log.prefix().firstIndexAbove(logStartOffset, maxIndexToDrop);
    if (wanted > log.firstIndex()) {
      storage.onPrefixTruncated(onProgress);
      urgent = delay.limitsBytes();
      if (urgent) {
        checkpointer.expedite();
      }
      CheckpointStore checkpoints = files.checkpoints();
      if (checkpoints.newestIndex() >= wanted - 1 && checkpoints.oldestIndex() < wanted - 1) {
        checkpoints.copyNewest();
      }
      long released = Math.min(storage.raftFirstIndex() - 1, checkpoints.oldestIndex());
      long first = log.prefix().firstIndexAbove(logStartOffset, Math.min(maxIndexToDrop, released));
      if (first > log.firstIndex()) {
        LOG.debug(
            "{}: advancing the first log index to {} from {}",
            files.name(),
            first,
            log.firstIndex());
        log.prefix().drop(first);
      }
      if (first < wanted && !isPending(wanted)) {
        requestSnapshot(node, wanted, onProgress);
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

  private boolean isPending(long wanted) {
    return pendingFirstIndex >= wanted
        && Platform.current().nanoTime() - pendingSinceNanos
            < TimeUnit.MILLISECONDS.toNanos(PENDING_TIMEOUT_MILLIS);
  }

  private void requestSnapshot(NodeImpl node, long wanted, Runnable onProgress) {
    if (!snapshotInFlight.compareAndSet(false, true)) {
      return;
    }
    target = wanted;
    long before = snapshots.lastIndex();
    node.snapshot(
        status -> {
          if (status.isOk()) {
            // JRaft will truncate up to the snapshot that preceded this request.
            if (before > 0) {
              pendingFirstIndex = before + 1;
              pendingSinceNanos = Platform.current().nanoTime();
            }
            snapshotInFlight.set(false);
            onProgress.run();
          } else {
            snapshotInFlight.set(false);
            LOG.debug("{}: JRaft postponed prefix truncation: {}", files.name(), status);
          }
        });
  }

  /** Handles JRaft's snapshot callback: writes a checkpoint, then reports the snapshot index. */
  public void save(SnapshotWriter writer, Closure done) {
    CompletableFuture<Status> saved;
    try {
      saved = trySave(writer.getCurrentMeta(), done);
    } catch (RuntimeException e) {
      LOG.error("{}: failed to save a snapshot", files.name(), e);
      saved = CompletableFuture.completedFuture(new Status(RaftError.EINTERNAL, "snapshot failed"));
    }
    // JRaft takes no further snapshots until this closure has run.
    var unused = saved.thenAccept(status -> RaftPools.runReportingFailure(() -> done.run(status)));
  }

  private CompletableFuture<Status> trySave(SnapshotMeta applied, Closure done) {
    long appliedIndex = applied.getLastIncludedIndex();
    long first = Math.min(target, appliedIndex + 1);
    long last = snapshots.lastIndex();
    long index = last < first - 1 ? first - 1 : last + 1;
    long term = storage.getTerm(index);
    if (index > appliedIndex || term == 0) {
      return CompletableFuture.completedFuture(postponed("entry %s is not in the log yet", index));
    }
    GroupConfiguration members = files.configurations().effectiveAt(index);
    if (members == null) {
      return CompletableFuture.completedFuture(
          postponed("the configuration at entry %s is unknown", index));
    }
    NodeHooks.backdateSnapshot(done, CheckpointSnapshotStorage.meta(index, term, members));
    // The checkpoint must cover this index: an idle group takes no further snapshot.
    CompletableFuture<Boolean> checkpointed =
        checkpointer.ensureCheckpointAt(index, appliedIndex, applied.getLastIncludedTerm());
    if (urgent) {
      checkpointer.expedite();
    }
    return checkpointed.thenApply(
        covered -> covered ? Status.OK() : postponed("no checkpoint covers entry %s yet", index));
  }

  /** Reports a temporary condition as EAGAIN, because EIO would stop the node. */
  private static Status postponed(String reason, long index) {
    return new Status(RaftError.EAGAIN, reason, index);
  }
}
