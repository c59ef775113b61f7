package io.millrace.broker.io;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The open files of one log. Files open on demand and stay open while in use. The {@code maxIdle}
 * most recently used ones stay open afterwards, unless the idle files of all logs have taken their
 * part of the file descriptors.
 *
 * <p>Thread-safe. The lock is held while a file is opened or closed, but not during other I/O.
 */
public final class FileCache {

  private static final Logger LOG = LoggerFactory.getLogger(FileCache.class);

  /** Static, because the limit on file descriptors applies to the whole process. */
  private static final AtomicLong IDLE_IN_PROCESS = new AtomicLong();

  /** The share of the file descriptor limit that the idle files of all logs may take together. */
  private static final double IDLE_SHARE = 1.0 / 16;

  /** An operation on an open file. */
  public interface FileFunction<T> {
    T apply(DiskFile file) throws IOException;
  }

  private interface FileAction {
    void run(DiskFile file) throws IOException;
  }

  private final Disk disk;
  private final int maxIdle;
  private final long maxIdleInProcess;

  @GuardedBy("this")
  private final Set<Handle> idle = new LinkedHashSet<>();

  @GuardedBy("this")
  private final Set<Handle> open = new LinkedHashSet<>();

  @GuardedBy("this")
  private boolean closed;

  public FileCache(Disk disk, int maxIdle) {
    this(disk, maxIdle, (long) (Platform.current().maxFileDescriptors() * IDLE_SHARE));
  }

  FileCache(Disk disk, int maxIdle, long maxIdleInProcess) {
    this.maxIdleInProcess = maxIdleInProcess;
    this.disk = disk;
    this.maxIdle = maxIdle;
  }

  /** Returns a new handle without opening the file. */
  public Handle of(Path path) {
    return new Handle(path);
  }

  public synchronized int openFiles() {
    return open.size();
  }

  /** Closes all files and opens no more. Acquired files close when they are released. */
  public synchronized void closeAll() {
    closed = true;
    List.copyOf(open).forEach(Handle::retire);
  }

  /** A reference-counted file. Its I/O methods behave like those of {@link DiskFile}. */
  public final class Handle {

    private final Path path;
    private @Nullable DiskFile file; // Guarded by the cache's lock.

    @GuardedBy("FileCache.this")
    private int references;

    @GuardedBy("FileCache.this")
    private boolean pinned;

    @GuardedBy("FileCache.this")
    private boolean retired;

    private Handle(Path path) {
      this.path = path;
    }

    public Path path() {
      return path;
    }

    /** Keeps the file open until {@link #release}, even if it is deleted or the cache is closed. */
    public DiskFile acquire() throws IOException {
      synchronized (FileCache.this) {
        DiskFile acquired = ensureOpen(false);
        references++;
        return acquired;
      }
    }

    public void release() {
      synchronized (FileCache.this) {
        if (references == 0) {
          throw new IllegalStateException(path + " was released more often than acquired");
        }
        references--;
        evictIfUnused();
      }
    }

    /** Keeps the file open until it is unpinned or retired. Idempotent. */
    public void pin(boolean create) throws IOException {
      synchronized (FileCache.this) {
        ensureOpen(create);
        pinned = true;
      }
    }

    public void unpin() {
      synchronized (FileCache.this) {
        pinned = false;
        evictIfUnused();
      }
    }

    /** Closes the file as soon as the last reference is released. */
    public void retire() {
      synchronized (FileCache.this) {
        retired = true;
        unpin();
      }
    }

    /** Applies a function while keeping the file open. */
    public <T> T apply(FileFunction<T> function) throws IOException {
      DiskFile acquired = acquire();
      try {
        return function.apply(acquired);
      } finally {
        release();
      }
    }

    private void run(FileAction action) throws IOException {
      DiskFile acquired = acquire();
      try {
        action.run(acquired);
      } finally {
        release();
      }
    }

    public boolean readFully(ByteBuffer target, long position) throws IOException {
      return apply(acquired -> acquired.readFully(target, position));
    }

    public void write(ByteBuffer source, long position) throws IOException {
      run(acquired -> acquired.write(source, position));
    }

    public void truncate(long size) throws IOException {
      run(acquired -> acquired.truncate(size));
    }

    public void sync() throws IOException {
      run(DiskFile::sync);
    }

    @GuardedBy("FileCache.this")
    private DiskFile ensureOpen(boolean create) throws IOException {
      if (file == null) {
        if (closed) {
          throw new ClosedChannelException();
        }
        file = disk.open(path, create);
        open.add(this);
      }
      endIdle(this);
      return file;
    }

    @GuardedBy("FileCache.this")
    private void evictIfUnused() {
      if (file == null || pinned || references > 0) {
        return;
      }
      if (retired) {
        close(this);
      } else if (idle.add(this)) {
        long idleInProcess = IDLE_IN_PROCESS.incrementAndGet();
        if (idle.size() > maxIdle || idleInProcess > maxIdleInProcess) {
          close(idle.iterator().next());
        }
      }
    }
  }

  @GuardedBy("this")
  private void endIdle(Handle handle) {
    if (idle.remove(handle)) {
      IDLE_IN_PROCESS.decrementAndGet();
    }
  }

  @GuardedBy("this")
  private void close(Handle handle) {
    endIdle(handle);
    open.remove(handle);
    try {
      requireNonNull(handle.file).close();
    } catch (IOException e) {
      // Durability comes from fsync, so a failed close loses only the descriptor.
      LOG.warn("Failed to close {}", handle.path, e);
    }
    handle.file = null;
  }
}
