package io.millrace.broker.io;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Fsyncs a growing file in the background, in small portions, like RocksDB's {@code
 * bytes_per_sync}. Otherwise its next fsync could have 64 MiB to write, and the acks of all other
 * partitions would wait behind that. Nothing relies on these fsyncs for durability.
 *
 * <p>The fsync enters the {@link DiskLane} at half of {@link #MAX_BYTES}, and is expedited at that
 * limit. At most one is waiting or running, so the portions grow if the disk cannot keep up.
 *
 * <p>Thread-safe. Only {@link #write} blocks.
 */
public final class WriteBack {
  /** The most that a background fsync should have to write. */
  public static final int MAX_BYTES = 1 << 20;

  private final DiskLane lane;
  private final Runnable sync;

  @GuardedBy("this")
  private long unsyncedBytes;

  @GuardedBy("this")
  private boolean unfinished;

  @GuardedBy("this")
  private DiskLane.@Nullable Job job;

  /** The {@code sync} must handle its own I/O errors. */
  public WriteBack(DiskLane lane, Runnable sync) {
    this.lane = lane;
    this.sync = sync;
  }

  /** For a sequential writer that may block: writes, and fsyncs at each multiple of the limit. */
  public static void write(DiskFile file, ByteBuffer bytes, long position) throws IOException {
    file.write(bytes.duplicate(), position);
    if (position % MAX_BYTES + bytes.remaining() >= MAX_BYTES) {
      file.sync();
    }
  }

  /** Counts bytes that were written without an fsync. */
  public synchronized void add(long bytes) {
    unsyncedBytes += bytes;
    if (!unfinished && unsyncedBytes >= MAX_BYTES / 2) {
      unfinished = true;
      job = lane.submit(this::run);
    }
    if (job != null && unsyncedBytes >= MAX_BYTES) {
      job.expedite();
    }
  }

  /** Forgets the counted bytes, because the file is about to be fsynced or closed. */
  public synchronized void reset() {
    unsyncedBytes = 0;
    if (job != null && job.dequeue()) {
      unfinished = false;
    }
  }

  private void run() {
    reset();
    sync.run();
    synchronized (this) {
      unfinished = false;
      add(0); // Much may have been written during a slow fsync.
    }
  }
}
