package io.millrace.broker.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.SaveSnapshotClosure;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import io.millrace.broker.common.Platform;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.CheckpointSnapshotStorage;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.raft.storage.SegmentLogStorage;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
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
 *   <li>The files are deleted after a delay.
 * </ol>
 *
 * <p>JRaft truncates only up to its second-newest snapshot, or up to the newest if nothing has been
 * applied since (see {@code LogManagerImpl.setSnapshot}). By default it snapshots at the applied
 * index, which would hide retained entries from lagging followers. This class instead saves two
 * snapshots, at the last removed entry and at the next one, so that JRaft's view matches the files.
 *
 * <p>Threading: {@link #advance} blocks on disk I/O. {@link #save} runs on the state machine
 * thread.
 */
final class PrefixTruncator {

  private static final Logger LOG = LoggerFactory.getLogger(PrefixTruncator.class);

  /** A truncation that JRaft has not performed within this time is requested again. */
  private static final long PENDING_TIMEOUT_MILLIS = 30_000;

  private final ReplicaFiles files;
  private final PartitionLog log;
  private final SegmentLogStorage storage;
  private final CheckpointSnapshotStorage snapshots;
  private final Checkpointer checkpointer;
  private final AtomicBoolean snapshotInFlight = new AtomicBoolean();

  /**
   * The first index that JRaft will have after the pending truncation. Repeating the request in the
   * meantime could fill that thread's ring buffer and make JRaft reject appends.
   */
  private volatile long pendingFirstIndex;

  private volatile long pendingSinceNanos;

  /** Index of the first entry to keep. */
  private volatile long target = 1;

  /** Guarded by this. */
  private boolean stopped;

  PrefixTruncator(
      ReplicaFiles files,
      SegmentLogStorage storage,
      CheckpointSnapshotStorage snapshots,
      Checkpointer checkpointer) {
    this.files = files;
    this.log = files.log();
    this.storage = storage;
    this.snapshots = snapshots;
    this.checkpointer = checkpointer;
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
  synchronized long advance(
      NodeImpl node,
      long logStartOffset,
      long maxIndexToDrop,
      long appliedIndex,
      DeleteDelay delay,
      Runnable onProgress)
      throws IOException {
    if (stopped) {
      return Long.MAX_VALUE;
    }
    log.prefix().closeActiveBelow(logStartOffset);
    long wanted =
        log.prefix().firstIndexAbove(logStartOffset, Math.min(maxIndexToDrop, appliedIndex));
    if (wanted > log.firstIndex()) {
      storage.onPrefixTruncated(onProgress);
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
    long left =
        log.prefix()
            .deleteDropped(
                TimeUnit.MILLISECONDS.toNanos(delay.millis()),
                delay.maxWaitingBytes(),
                TimeUnit.MILLISECONDS.toNanos(Math.min(delay.millis(), DeleteDelay.MIN_MILLIS)));
    files.configurations().truncatePrefix(log.prefix().firstReadableIndex());
    return left == Long.MAX_VALUE ? left : TimeUnit.NANOSECONDS.toMillis(left) + 1;
  }

  /** Waits for a running call and disables later ones, so that the files can be reopened safely. */
  synchronized void stop() {
    stopped = true;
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
  void save(SnapshotWriter writer, Closure done) {
    Status status = new Status(RaftError.EINTERNAL, "snapshot failed");
    try {
      status = trySave(writer.getCurrentMeta(), (SaveSnapshotClosure) done);
    } catch (RuntimeException e) {
      LOG.error("{}: failed to save a snapshot", files.name(), e);
    } finally {
      // JRaft takes no further snapshots until this closure has run.
      done.run(status);
    }
  }

  /** Reports temporary conditions as EAGAIN, because EIO would stop the node. */
  private Status trySave(SnapshotMeta applied, SaveSnapshotClosure done) {
    long appliedIndex = applied.getLastIncludedIndex();
    long first = Math.min(target, appliedIndex + 1);
    long last = snapshots.lastIndex();
    long index = last < first - 1 ? first - 1 : last + 1;
    long term = storage.getTerm(index);
    if (index > appliedIndex || term == 0) {
      return new Status(RaftError.EAGAIN, "entry %s is not in the log yet", index);
    }
    // The checkpoint must cover this index: an idle group takes no further snapshot.
    if (!checkpointer.ensureCheckpointAt(index, appliedIndex, applied.getLastIncludedTerm())) {
      return new Status(RaftError.EAGAIN, "no checkpoint covers entry %s yet", index);
    }
    GroupConfiguration members = files.configurations().effectiveAt(index);
    if (members == null) {
      return new Status(RaftError.EAGAIN, "the configuration at entry %s is unknown", index);
    }
    done.start(CheckpointSnapshotStorage.meta(index, term, members));
    return Status.OK();
  }
}
