package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import io.millrace.broker.common.Platform;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.jraft.NodeHooks;
import io.millrace.pools.RaftPools;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes JRaft give up the start of its log, which it does only when it takes a snapshot.
 *
 * <p>JRaft truncates only up to its second-newest snapshot, or up to the newest if nothing has been
 * applied since (see {@code LogManagerImpl.setSnapshot}). By default it snapshots at the applied
 * index, which would hide retained entries from lagging followers. This class instead saves two
 * snapshots, at the last removed entry and at the next one, so that JRaft's view matches the files.
 *
 * <p>Threading: no method blocks. {@link #save} runs on the state machine thread.
 */
final class PrefixSnapshots implements PrefixTruncator.RaftLog {

  private static final Logger LOG = LoggerFactory.getLogger(PrefixSnapshots.class);

  /** A truncation that JRaft has not performed within this time is requested again. */
  private static final long PENDING_TIMEOUT_MILLIS = 30_000;

  private final NodeImpl node;
  private final ReplicaFiles files;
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

  /** Whether the checkpoint for the truncation must not wait for its turn on the disk. */
  private volatile boolean urgent;

  PrefixSnapshots(
      NodeImpl node,
      ReplicaFiles files,
      SegmentLogStorage storage,
      CheckpointSnapshotStorage snapshots,
      Checkpointer checkpointer) {
    this.node = node;
    this.files = files;
    this.storage = storage;
    this.snapshots = snapshots;
    this.checkpointer = checkpointer;
  }

  @Override
  public long firstIndex() {
    return storage.raftFirstIndex();
  }

  @Override
  public void releaseBefore(long index, boolean urgent, Runnable onProgress) {
    this.urgent = urgent;
    storage.onPrefixTruncated(onProgress);
    if (!isPending(index)) {
      requestSnapshot(index, onProgress);
    }
  }

  private boolean isPending(long wanted) {
    return pendingFirstIndex >= wanted
        && Platform.current().nanoTime() - pendingSinceNanos
            < TimeUnit.MILLISECONDS.toNanos(PENDING_TIMEOUT_MILLIS);
  }

  private void requestSnapshot(long wanted, Runnable onProgress) {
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
