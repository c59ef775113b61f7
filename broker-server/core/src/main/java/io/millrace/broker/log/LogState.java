package io.millrace.broker.log;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.FileCache;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/**
 * The state and locks shared by the parts of one {@link PartitionLog}. Locks are acquired in the
 * order in which they are declared.
 */
final class LogState implements CompactedPrefix.Owner {

  private static final int MAX_IDLE_FILES = 4;

  final Disk disk;
  final Path directory;
  final LogIdentity identity;
  final LogListener listener;
  final FileCache files;
  final CompactedPrefix compacted;
  final PendingIo pendingIo = new PendingIo();

  /** Held while old segments are dropped or deleted. */
  final Object deleteLock = new Object();

  /** Held by the one thread that may publish a view. */
  final Object appendLock = new Object();

  /** Held during an fsync and while entries are removed. */
  final Object syncLock = new Object();

  /** Shared by readers, and exclusive while entries disappear. Appends do not take it. */
  private final ReentrantReadWriteLock readersLock = new ReentrantReadWriteLock();

  volatile LogConfig config;

  @SuppressWarnings("NullAway.Init") // Set by recovery.
  volatile LogView view;

  volatile boolean closed;

  /** Whether a file was created since the directory was last fsynced. */
  volatile boolean directoryDirty;

  private final AtomicReference<@Nullable LogFailedException> failure = new AtomicReference<>();
  private volatile boolean durabilityUnknown;

  interface Read<T> {
    @Nullable T from(LogView view) throws IOException;
  }

  interface Change {
    void run() throws IOException;
  }

  LogState(
      Disk disk, Path directory, LogIdentity identity, LogConfig config, LogListener listener) {
    this.disk = disk;
    this.directory = directory;
    this.identity = identity;
    this.config = config;
    this.listener = listener;
    this.files = new FileCache(disk, MAX_IDLE_FILES);
    this.compacted = new CompactedPrefix(disk, directory, identity, this);
  }

  LogSegment newSegment(SegmentName name) {
    return new LogSegment(files, directory, name);
  }

  /** Reads from the current view while preventing truncation. Returns null if the log is closed. */
  <T> @Nullable T read(Read<T> read) throws IOException {
    readersLock.readLock().lock();
    try {
      return closed ? null : read.from(view);
    } finally {
      readersLock.readLock().unlock();
    }
  }

  void excludingReaders(Change change) throws IOException {
    readersLock.writeLock().lock();
    try {
      change.run();
    } finally {
      readersLock.writeLock().unlock();
    }
  }

  void syncDirectory() throws IOException {
    if (directoryDirty) {
      directoryDirty = false;
      disk.syncDirectory(directory);
    }
  }

  @Override
  public void forceDirectorySync() throws LogFailedException {
    try {
      disk.syncDirectory(directory);
    } catch (IOException e) {
      throw fail("fsync of the directory", e);
    }
  }

  boolean failed() {
    return failure.get() != null;
  }

  boolean durabilityUnknown() {
    return durabilityUnknown;
  }

  void checkNotFailed() throws LogFailedException {
    LogFailedException first = failure.get();
    if (first != null) {
      throw new LogFailedException(first.getMessage(), first);
    }
  }

  /** Makes the log read-only after a failure that may have lost earlier unsynced writes. */
  LogFailedException fail(String operation, Exception cause) {
    durabilityUnknown = true;
    return stopWriting(operation, cause);
  }

  /** Makes the log read-only after a failed write. Earlier writes are unaffected. */
  LogFailedException appendFailed(Exception cause) {
    return stopWriting("append", cause);
  }

  private LogFailedException stopWriting(String operation, Exception cause) {
    String message = directory + ": " + operation + " failed, the log is now read-only: " + cause;
    LogFailedException exception = new LogFailedException(message, cause);
    if (failure.compareAndSet(null, exception)) {
      listener.failed(message, cause);
    }
    return exception;
  }
}
