package io.millrace.broker.log.compacted;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.protocol.message.CompactedInfo;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The current {@link CompactedFile} of an open log, if it has one.
 *
 * <p>A corrupt file is quarantined. The log then looks as if it had lost its first segments, and is
 * detected and repaired in the same way.
 *
 * <p>Threading: thread-safe. Readers keep using a file that is replaced meanwhile. The write lock
 * is held for a whole replacement and is taken before the monitor, which guards the switch of
 * files.
 */
public final class CompactedPrefix {

  private static final Logger LOG = LoggerFactory.getLogger(CompactedPrefix.class);

  /** Shorter than the retry delay of a repair, so that a failing one cannot block compaction. */
  private static final long COPY_IDLE_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** An operation on the current file. */
  public interface Read<T> {
    @Nullable T from(CompactedFile file) throws IOException;
  }

  /** The log that continues this prefix. */
  public interface Owner {
    /** Fsyncs the log's directory, and fails the log if that is not possible. */
    void forceDirectorySync() throws IOException;
  }

  private final Disk disk;
  private final Path directory;
  private final Path path;
  private final Path temporary;
  private final LogIdentity identity;
  private final Owner owner;
  private final ReentrantLock writeLock = new ReentrantLock();
  private volatile @Nullable CompactedFile current;
  private volatile long copiedUntilNanos = Platform.current().nanoTime();

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private @Nullable CorruptLogException corruption;

  /** Creates the object without touching its files. */
  public CompactedPrefix(Disk disk, Path directory, LogIdentity identity, Owner owner) {
    this.disk = disk;
    this.directory = directory;
    this.path = directory.resolve(CompactedFile.NAME);
    this.temporary = directory.resolve(CompactedFile.NAME + AtomicFile.TEMPORARY_SUFFIX);
    this.identity = identity;
    this.owner = owner;
  }

  /** Opens the file if it exists, and removes the output of an interrupted replacement. */
  public synchronized void load(long logEndOffset) throws IOException {
    disk.deleteIfExists(temporary);
    if (!disk.exists(path)) {
      return;
    }
    owner.forceDirectorySync(); // The previous process may have died right after the rename.
    try {
      current = open(path);
      truncateTo(logEndOffset);
    } catch (CompactedFile.CorruptException e) {
      quarantine(requireNonNull(e.getMessage()));
    }
  }

  private CompactedFile open(Path source) throws IOException {
    CompactedFile file = new CompactedFile(disk, source);
    if (!file.belongsTo(identity)) {
      file.close();
      throw new CompactedFile.CorruptException(
          "footer of another partition", file.info().getBytes());
    }
    return file;
  }

  /** Describes the file without I/O. All fields are 0 if there is none. */
  public CompactedInfo info() {
    CompactedFile file = current;
    return file == null ? CompactedInfo.getDefaultInstance() : file.info();
  }

  /** Returns the chunks of the file without I/O, oldest first. */
  public List<Chunk> chunks() {
    CompactedFile file = current;
    return file == null ? List.of() : file.chunks();
  }

  /** Records that another broker has fetched data for a repair. */
  public void markCopied() {
    copiedUntilNanos = Platform.current().nanoTime() + COPY_IDLE_NANOS;
  }

  /**
   * Returns whether a repair on another broker is copying from this log. A new file would make it
   * start over.
   */
  public boolean isBeingCopied() {
    return Platform.current().nanoTime() - copiedUntilNanos < 0;
  }

  /**
   * Applies an operation to the file. Returns null if there is none.
   *
   * @throws CorruptLogException if the file is corrupt; the replica must stop
   */
  public <T> @Nullable T read(Read<T> read) throws IOException {
    CompactedFile file = acquire();
    if (file == null) {
      return null;
    }
    try {
      if (!disk.exists(path)) {
        throw new CompactedFile.CorruptException("the file is missing", 0);
      }
      return read.from(file);
    } catch (CompactedFile.CorruptException e) {
      failIfCurrent(file, requireNonNull(e.getMessage()));
      throw e;
    } finally {
      file.handle().release();
    }
  }

  private synchronized @Nullable CompactedFile acquire() throws IOException {
    if (current != null) {
      checkUsable();
      current.handle().acquire();
    }
    return current;
  }

  /** The file stays current, so that its records do not look deleted while the replica stops. */
  private synchronized void failIfCurrent(CompactedFile file, String problem) throws IOException {
    checkUsable();
    if (file == current) {
      quarantine(problem);
      // Report entry 1, because the file replaces all entries before the segments. A later entry
      // may still be in a segment that awaits deletion, and the repair would find nothing wrong.
      corruption = new CorruptLogException(path, 1, problem);
      throw corruption;
    }
  }

  private synchronized void checkUsable() throws IOException {
    if (closed) {
      throw new ClosedChannelException();
    }
    if (corruption != null) {
      throw corruption;
    }
  }

  /** Quarantines the file if it extends beyond the log, because those offsets will be reused. */
  public synchronized void truncateTo(long logEndOffset) throws IOException {
    if (info().getEndOffset() > logEndOffset) {
      quarantine("the log ends at offset " + logEndOffset);
      setCurrent(null);
    }
  }

  /** Durably moves the file away, because the log is being replaced. */
  public synchronized void discard(Quarantine quarantine) throws IOException {
    quarantine.move(path);
    setCurrent(null);
  }

  private void quarantine(String reason) throws IOException {
    LOG.warn("Quarantining {}: {}", path, reason);
    new Quarantine(disk, directory).move(path);
  }

  private void setCurrent(@Nullable CompactedFile file) {
    if (current != null) {
      current.close();
    }
    current = file;
  }

  /**
   * Starts a new file. The calling thread must close the result.
   *
   * @param minFreeBytes a write fails rather than leave less free disk space
   */
  public Replacement replace(long minFreeBytes) throws IOException {
    writeLock.lock();
    try {
      checkUsable();
      disk.deleteIfExists(temporary);
      return new Replacement(disk.open(temporary, true), minFreeBytes);
    } catch (IOException | RuntimeException e) {
      writeLock.unlock();
      throw e;
    }
  }

  /** Closes the file. A replacement in progress fails, and this method waits for its cleanup. */
  public void close() {
    synchronized (this) {
      closed = true;
      if (current != null) {
        current.close();
      }
    }
    writeLock.lock();
    writeLock.unlock();
  }

  /** A file that is being written. Closing it without {@link #commit} deletes it. */
  public final class Replacement implements Closeable {

    private final DiskFile file;
    private final long minFreeBytes;
    private long position;

    private Replacement(DiskFile file, long minFreeBytes) {
      this.file = file;
      this.minFreeBytes = minFreeBytes;
    }

    LogIdentity identity() {
      return identity;
    }

    public void append(ByteBuffer bytes) throws IOException {
      checkUsable();
      if (disk.usableBytes(directory) - bytes.remaining() < minFreeBytes) {
        throw new IOException("the disk is full after " + position + " bytes of " + temporary);
      }
      WriteBack.write(file, bytes, position);
      position += bytes.remaining();
    }

    /**
     * Atomically and durably makes this the current file. The log must be durable up to the file's
     * end offset.
     */
    public void commit() throws IOException {
      file.sync();
      open(temporary).close(); // Verifies the footer.
      synchronized (CompactedPrefix.this) {
        checkUsable();
        disk.rename(temporary, path);
        owner.forceDirectorySync();
        setCurrent(open(path));
      }
    }

    @Override
    public void close() throws IOException {
      try (file) {
        disk.deleteIfExists(temporary);
      } finally {
        writeLock.unlock();
      }
    }
  }
}
