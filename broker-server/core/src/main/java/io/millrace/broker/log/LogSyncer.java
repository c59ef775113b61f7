package io.millrace.broker.log;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.log.segment.LogSegment;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Fsyncs the log and advances its recovery point. Thread-safe; one fsync runs at a time and covers
 * everything published before it started.
 *
 * <p>A failed fsync is never retried. The kernel may have marked the pages clean, so a second fsync
 * could succeed without writing them (Rebello et al., "Can Applications Recover from fsync
 * Failures?", ATC 2020). The log becomes read-only, and recovery truncates it to the recovery
 * point.
 *
 * <p>With {@code fsync=always}, the recovery point is fsynced too, after the entries and before
 * they are acknowledged. Otherwise recovery could mistake their corruption for a torn write:
 *
 * <pre>
 * append entry 18, fsync, acknowledge    the leader commits it
 * the power fails                        the recovery point on disk is still 17
 * entry 18 has a bad checksum            it is truncated, and the replica votes without it
 * </pre>
 */
final class LogSyncer {

  private final LogState state;
  private volatile RecoveryPoint recoveryPoint;

  private boolean isRecoveryPointSynced; // Guarded by the sync lock.
  private boolean hasJournaledEntries; // Guarded by the sync lock.

  LogSyncer(LogState state, RecoveryPoint recoveryPoint, RecoveryHint hint) {
    this.state = state;
    this.recoveryPoint = recoveryPoint;
    // A process that was killed may have left a higher one only in the page cache.
    this.isRecoveryPointSynced = recoveryPoint.index() <= hint.durableIndex();
  }

  RecoveryPoint recoveryPoint() {
    return recoveryPoint;
  }

  /** The caller holds the sync lock. */
  void setRecoveryPoint(RecoveryPoint point) {
    recoveryPoint = point;
  }

  boolean isDirty() {
    return isDirty(state.view);
  }

  private boolean isDirty(LogView view) {
    return state.directoryDirty || !recoveryPoint.equals(view.recoveryPoint());
  }

  void sync() throws LogFailedException {
    PendingIo.Operation operation = state.pendingIo.begin();
    try (operation) {
      synchronized (state.syncLock) {
        state.checkNotFailed();
        if (state.closed) {
          return; // The interval timer may fire after the log was closed.
        }
        LogView view = state.view;
        if (isDirty(view)) {
          long startNanos = Platform.current().nanoTime();
          sync(view);
          state.listener.synced(Platform.current().nanoTime() - startNanos);
        } else {
          syncRecoveryPoint(view);
        }
      }
    }
  }

  /** Syncs closed segments, the names of new files, the active segment, then the recovery point. */
  private void sync(LogView view) throws LogFailedException {
    List<LogSegment> segments = view.segments();
    int firstUnsynced = segments.size() - 1;
    while (firstUnsynced > 0 && !segments.get(firstUnsynced - 1).isSynced()) {
      firstUnsynced--;
    }
    try {
      for (LogSegment closed : segments.subList(firstUnsynced, segments.size() - 1)) {
        closed.log().sync();
        closed.markSynced();
      }
      state.syncDirectory();
      view.active().log().sync();
      hasJournaledEntries = false;
      advanceTo(view);
    } catch (IOException e) {
      throw failed(view, e);
    }
    syncRecoveryPoint(view);
  }

  private void advanceTo(LogView view) throws IOException {
    assert view.recoveryPoint().index() >= recoveryPoint.index()
        : "only a truncation lowers the recovery point";
    recoveryPoint = view.recoveryPoint();
    isRecoveryPointSynced = false;
    view.active().index().writeRecoveryPoint(view.end());
  }

  /**
   * Fsyncs the index file, unless its recovery point is durable already. Only {@code fsync=always}
   * needs this. With a weaker policy, a replica resyncs after every power loss anyway.
   */
  private void syncRecoveryPoint(LogView view) throws LogFailedException {
    if (!isRecoveryPointSynced && state.config.fsync() == FsyncPolicy.ALWAYS) {
      try {
        view.active().index().syncRecoveryPoint();
      } catch (IOException e) {
        throw failed(view, e);
      }
      isRecoveryPointSynced = true;
    }
  }

  private LogFailedException failed(LogView view, IOException cause) {
    try {
      view.active().index().writeSyncFailure(recoveryPoint.index());
    } catch (IOException second) {
      cause.addSuppressed(second);
    }
    return state.fail("fsync", cause);
  }

  // Sharing an fsync with other logs. A first reader can stop here: this needs the journal module.

  /** Fsyncs the entries that are durable only in the journal. The caller holds the sync lock. */
  void syncJournaledEntries() throws LogFailedException {
    if (hasJournaledEntries) {
      sync(state.view);
    }
  }

  /** Implements {@link PartitionLog#startSharedSync}. */
  @Nullable SharedSync startShared() throws IOException {
    synchronized (state.syncLock) {
      LogView view = state.view;
      long from = recoveryPoint.position(); // It is 0 after a truncation.
      int length = (int) (view.end().position() - from);
      boolean onlyAppended =
          from != 0
              && !state.directoryDirty
              && recoveryPoint.segmentFirstIndex() == view.active().name().firstIndex();
      if (!onlyAppended) {
        return null;
      }
      return view.active()
          .log()
          .apply(file -> Optional.ofNullable(file.copyToJournal(from, length)))
          .map(copied -> new Shared(view, copied))
          .orElse(null);
    }
  }

  private final class Shared implements SharedSync {
    private final LogView view;
    private final CompletableFuture<Boolean> copied;
    private final RecoveryPoint before = recoveryPoint;
    private final long startNanos = Platform.current().nanoTime();
    private final PendingIo.Operation operation = state.pendingIo.begin();

    Shared(LogView view, CompletableFuture<Boolean> copied) {
      this.view = view;
      this.copied = copied;
      hasJournaledEntries = true;
    }

    @Override
    public CompletableFuture<Boolean> ready() {
      return copied;
    }

    @Override
    public void finish(Runnable beforeBlocking) throws LogFailedException {
      try (operation) {
        if (!copied.getNow(false)) {
          beforeBlocking.run();
          sync();
          return;
        }
        synchronized (state.syncLock) {
          state.checkNotFailed();
          if (recoveryPoint.equals(before)) { // Or else a later fsync has covered it.
            advance(beforeBlocking);
          }
        }
      }
    }

    @GuardedBy("state.syncLock")
    private void advance(Runnable beforeBlocking) throws LogFailedException {
      boolean isCopyKept;
      try {
        advanceTo(view);
        isCopyKept = view.active().log().apply(DiskFile::hasCopyInJournal);
      } catch (IOException e) {
        throw failed(view, e);
      }
      if (!isCopyKept) {
        // The journal has begun to free the copy. It fsyncs the recovery point first, but may have
        // done that before advanceTo wrote the new one.
        beforeBlocking.run();
        syncRecoveryPoint(view);
      }
      state.listener.synced(Platform.current().nanoTime() - startNanos);
    }
  }
}
