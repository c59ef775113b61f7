package io.millrace.broker.log;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.log.segment.LogSegment;
import java.io.IOException;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Makes the log durable and knows how far it is.
 *
 * <p>Threads: any; one fsync at a time, for everything that is published when it begins. Whoever
 * removes entries holds {@link #lock} meanwhile. Durability: {@link #sync} returns when everything
 * published before is on the device: closed segments, names of new files, and the newest segment,
 * in this order. Errors: a failed fsync fails the log; the mark stays where it was, and the next
 * start cuts the log back to it.
 */
final class LogSyncer {

  private final LogState core;
  private final ReentrantLock lock = new ReentrantLock();
  private volatile RecoveryPoint mark;

  LogSyncer(LogState core, RecoveryPoint mark) {
    this.core = core;
    this.mark = mark;
  }

  ReentrantLock lock() {
    return lock;
  }

  RecoveryPoint mark() {
    return mark;
  }

  /** For the holder of the lock, when entries are removed. */
  void lower(RecoveryPoint lower) {
    mark = lower;
  }

  static RecoveryPoint endOf(LogView view) {
    return new RecoveryPoint(view.lastIndex(), view.active().name().firstIndex(), view.position());
  }

  boolean isDirty() {
    LogView view = core.view();
    return view.segments().length > 0 && (core.isDirectoryDirty() || !mark.equals(endOf(view)));
  }

  void sync() throws LogFailedException {
    PendingIo.Operation wait = core.waits().begin();
    lock.lock();
    try {
      core.checkUsable();
      // Closing has synced; a timer may still come late.
      if (!core.isClosed() && isDirty()) {
        syncAll();
      }
    } finally {
      lock.unlock();
      wait.close();
    }
  }

  private void syncAll() throws LogFailedException {
    LogView view = core.view();
    LogSegment[] segments = view.segments();
    int newest = segments.length - 1;
    int first = newest;
    while (first > 0 && !segments[first - 1].isSynced()) {
      first--;
    }
    try {
      for (int i = first; i < newest; i++) {
        fsync(segments[i]);
        segments[i].markSynced();
      }
      core.syncDirectory();
      fsync(segments[newest]);
      mark = endOf(view);
      segments[newest].index().writeMark(view.lastIndex(), view.position(), view.chain());
    } catch (IOException e) {
      try {
        segments[newest].index().writeFailure(mark.index());
      } catch (IOException second) {
        e.addSuppressed(second);
      }
      throw core.fail("fsync", e);
    }
  }

  private static void fsync(LogSegment segment) throws IOException {
    DiskFile file = segment.log().acquire();
    try {
      file.sync();
    } finally {
      segment.log().release();
    }
  }
}
