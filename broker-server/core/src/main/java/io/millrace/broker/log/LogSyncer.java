package io.millrace.broker.log;

import io.millrace.broker.common.Platform;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.log.segment.LogSegment;
import java.io.IOException;
import java.util.List;

/**
 * Fsyncs the log and advances its recovery point. Thread-safe; one fsync runs at a time and covers
 * everything published before it started.
 *
 * <p>A failed fsync is never retried. The kernel may have marked the pages clean, so a second fsync
 * could succeed without writing them (Rebello et al., "Can Applications Recover from fsync
 * Failures?", ATC 2020). The log becomes read-only, and recovery truncates it to the recovery
 * point.
 */
final class LogSyncer {

  private final LogState state;
  private volatile RecoveryPoint recoveryPoint;

  LogSyncer(LogState state, RecoveryPoint recoveryPoint) {
    this.state = state;
    this.recoveryPoint = recoveryPoint;
  }

  RecoveryPoint recoveryPoint() {
    return recoveryPoint;
  }

  /** The caller holds the sync lock. */
  void setRecoveryPoint(RecoveryPoint point) {
    recoveryPoint = point;
  }

  boolean isDirty() {
    return state.directoryDirty || !recoveryPoint.equals(state.view.recoveryPoint());
  }

  void sync() throws LogFailedException {
    PendingIo.Operation operation = state.pendingIo.begin();
    try (operation) {
      synchronized (state.syncLock) {
        state.checkNotFailed();
        // The interval timer may fire after the log was closed.
        if (!state.closed && isDirty()) {
          long startNanos = Platform.current().nanoTime();
          sync(state.view);
          state.listener.synced(Platform.current().nanoTime() - startNanos);
        }
      }
    }
  }

  /** Syncs closed segments, then the names of new files, then the active segment. */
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
      recoveryPoint = view.recoveryPoint();
      view.active().index().writeRecoveryPoint(view.end());
    } catch (IOException e) {
      try {
        view.active().index().writeSyncFailure(recoveryPoint.index());
      } catch (IOException second) {
        e.addSuppressed(second);
      }
      throw state.fail("fsync", e);
    }
  }
}
