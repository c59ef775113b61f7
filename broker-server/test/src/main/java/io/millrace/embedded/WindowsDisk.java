package io.millrace.embedded;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.LocalDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/**
 * Gives a test broker the POSIX behavior of open files on a file system that lacks it. Thread-safe.
 *
 * <p>A broker deletes, replaces and moves files that are still being read. Windows can reject all
 * three. So this disk closes those files, makes the change and opens them again. If a file loses
 * its name, each of its readers continues on a temporary copy:
 *
 * <pre>
 * a fetch opens the compacted file
 * compaction replaces it       close the file, copy it to deleted-UUID, rename, open the copy
 * the fetch reads on           it gets the old bytes, as on Linux
 * the fetch closes the file    delete the copy
 * </pre>
 *
 * <p>Directories are not synced, so a real power loss can lose files. That is why a server does not
 * use this disk.
 */
final class WindowsDisk extends LocalDisk {

  private interface Operation<T> {
    T run() throws IOException;
  }

  private interface Action {
    void run() throws IOException;
  }

  private final Path scratch;
  private final Set<Handle> handles = ConcurrentHashMap.newKeySet();

  /** Deletions and renames take the write lock. All other use of open files takes the read lock. */
  private final ReadWriteLock lock = new ReentrantReadWriteLock();

  /** Creates a disk that keeps the copies of deleted files in the directory {@code scratch}. */
  WindowsDisk(String bootId, Path scratch) {
    super(bootId);
    this.scratch = scratch;
  }

  @Override
  public DiskFile open(Path path, boolean create) throws IOException {
    return call(
        lock.readLock(),
        () -> {
          var handle = new Handle(absolute(path), super.open(path, create));
          handles.add(handle);
          return handle;
        });
  }

  @Override
  public List<Path> list(Path directory) throws IOException {
    return call(lock.readLock(), () -> super.list(directory)); // This opens the directory.
  }

  @Override
  public void delete(Path path) throws IOException {
    run(lock.writeLock(), () -> change(null, absolute(path), () -> super.delete(path)));
  }

  @Override
  public void rename(Path from, Path to) throws IOException {
    run(lock.writeLock(), () -> change(absolute(from), absolute(to), () -> super.rename(from, to)));
  }

  /** Does nothing, because Java cannot open a directory on Windows. */
  @Override
  public void syncDirectory(Path directory) {}

  /**
   * Runs an action that removes {@code target} and moves {@code source}, unless that is null, into
   * its place. If the action fails, all handles keep their files.
   */
  private void change(@Nullable Path source, Path target, Action action) throws IOException {
    Map<Handle, Path> moved = new HashMap<>();
    Map<Handle, Path> copies = new HashMap<>();
    for (Handle handle : handles) {
      if (source != null && handle.path.startsWith(source)) {
        moved.put(handle, target.resolve(source.relativize(handle.path)));
      } else if (handle.path.equals(target)) {
        copies.put(handle, scratch.resolve("deleted-" + UUID.randomUUID()));
      }
    }
    moved.putAll(copies);
    try {
      for (Handle handle : moved.keySet()) {
        handle.file.close();
      }
      for (Path copy : copies.values()) {
        Files.copy(target, copy);
      }
      action.run();
      moved.forEach((handle, path) -> handle.path = path);
      copies.keySet().forEach(handle -> handle.isCopy = true);
    } catch (IOException e) {
      for (Path copy : copies.values()) {
        Files.deleteIfExists(copy);
      }
      throw e;
    } finally {
      for (Handle handle : moved.keySet()) {
        handle.file = super.open(handle.path, false);
      }
    }
  }

  private static Path absolute(Path path) {
    return path.toAbsolutePath().normalize();
  }

  private static <T> T call(Lock held, Operation<T> operation) throws IOException {
    held.lock();
    try {
      return operation.run();
    } finally {
      held.unlock();
    }
  }

  private static void run(Lock held, Action action) throws IOException {
    held.lock();
    try {
      action.run();
    } finally {
      held.unlock();
    }
  }

  private final class Handle implements DiskFile {
    private Path path;
    private volatile DiskFile file;
    private boolean isCopy;

    Handle(Path path, DiskFile file) {
      this.path = path;
      this.file = file;
    }

    @Override
    public long size() throws IOException {
      return call(lock.readLock(), () -> file.size());
    }

    @Override
    public int read(ByteBuffer target, long position) throws IOException {
      return call(lock.readLock(), () -> file.read(target, position));
    }

    @Override
    public void write(ByteBuffer source, long position) throws IOException {
      run(lock.readLock(), () -> file.write(source, position));
    }

    @Override
    public void sync() throws IOException {
      run(lock.readLock(), () -> file.sync());
    }

    @Override
    public void truncate(long size) throws IOException {
      run(lock.readLock(), () -> file.truncate(size));
    }

    @Override
    public boolean hasBadBlocks() {
      return file.hasBadBlocks();
    }

    /**
     * Copies through a buffer. On Windows, {@link FileChannel#transferTo} maps the file, and a
     * mapped file cannot be truncated.
     */
    @Override
    public long transferTo(long position, long count, WritableByteChannel target)
        throws IOException {
      ByteBuffer part = ByteBuffer.allocate((int) Math.min(count, 64 * 1024));
      return read(part, position) <= 0 ? 0 : target.write(part.flip());
    }

    @Override
    public @Nullable FileChannel channelOrNull() {
      return null;
    }

    @Override
    public void close() throws IOException {
      run(
          lock.readLock(),
          () -> {
            file.close();
            if (handles.remove(this) && isCopy) {
              Files.delete(path);
            }
          });
    }
  }
}
