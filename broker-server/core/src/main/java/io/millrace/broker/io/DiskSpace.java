package io.millrace.broker.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the free space of the data directory and decides which writes to admit.
 *
 * <pre>
 * NORMAL    all writes
 * LOW       no produced records and no new topics
 * CRITICAL  in addition, no checkpoints and only limited replication
 * </pre>
 *
 * <p>Deletions, elections, metadata changes, offset commits and dead letters work at every level.
 * They need space too, so a {@code reserve} file holds some back until the level is critical. Part
 * of it is kept for restarting on a full disk.
 *
 * <p>Thread-safe, except that only one thread may call {@link #check}.
 */
public final class DiskSpace {

  /** Ordered by increasing severity. */
  public enum Level {
    NORMAL,
    LOW,
    CRITICAL
  }

  /** The free-space thresholds of the levels, and the size of the reserve (0 for none). */
  public record Limits(long lowBytes, long criticalBytes, long reserveBytes) {

    private static final long MAX_LOW_BYTES = 1L << 30;
    private static final long MAX_RESERVE_BYTES = 64L << 20;

    public Limits {
      if (criticalBytes < 1 || lowBytes < criticalBytes || reserveBytes < 0) {
        throw new IllegalArgumentException(
            String.format(
                "Disk limits must satisfy low (%s) >= critical (%s) >= 1 and reserve (%s) >= 0",
                lowBytes, criticalBytes, reserveBytes));
      }
    }

    /**
     * Returns the default limits: space is low below 10% of the disk or 1 GiB, whichever is less.
     */
    public static Limits forDiskOf(long totalBytes) {
      return withLow(Math.max(4, Math.min(MAX_LOW_BYTES, totalBytes / 10)));
    }

    /** Returns the part of the reserve that only startup may release. */
    public long startupReserveBytes() {
      return Math.min(STARTUP_BYTES, reserveBytes / 2);
    }

    /** Returns the free space that replicated records must leave for control entries. */
    long controlReserveBytes() {
      return reserveBytes / 4;
    }

    /** Derives the other limits from the low threshold. */
    public static Limits withLow(long low) {
      return new Limits(low, low / 4, Math.min(MAX_RESERVE_BYTES, low / 4));
    }
  }

  public static final String RESERVE_FILE = "reserve";

  private static final Logger LOG = LoggerFactory.getLogger(DiskSpace.class);

  private static final int CHUNK_BYTES = 1 << 20;

  /** Enough for startup to rewrite both hard state files and a few small files. */
  private static final int STARTUP_BYTES = 3 << 20;

  private final Disk disk;
  private final Path directory;
  private final Limits limits;
  private final AtomicLong admittedSinceRefresh = new AtomicLong();
  private volatile long freeBytes = Long.MAX_VALUE;
  private volatile Level level = Level.NORMAL;
  private volatile Runnable listener = () -> {};
  private boolean reserved; // confined to the thread that calls check

  public DiskSpace(Disk disk, Path directory, Limits limits) {
    this.disk = disk;
    this.directory = directory;
    this.limits = limits;
  }

  /** Deletes the reserve if the disk is too full to start. The caller holds the directory lock. */
  public static void releaseReserveForStartup(Disk disk, Path directory) throws IOException {
    Path reserve = directory.resolve(RESERVE_FILE);
    if (disk.exists(reserve) && disk.usableBytes(directory) < STARTUP_BYTES) {
      disk.delete(reserve);
      LOG.warn("The disk of {} is full; released the reserve in order to start", directory);
    }
  }

  /** Sets a non-blocking listener that runs on the thread that detects a change of level. */
  public void onChange(Runnable newListener) {
    listener = newListener;
  }

  public Limits limits() {
    return limits;
  }

  public Level level() {
    return level;
  }

  /** Returns the free space at the last refresh. */
  public long freeBytes() {
    return freeBytes;
  }

  /** Returns whether produced records may be appended, and counts them as written. */
  public boolean admits(int bytes) {
    if (level != Level.NORMAL) {
      return false;
    }
    long since = admittedSinceRefresh.addAndGet(bytes);
    // Other processes may share the disk, so refresh long before the headroom is used up.
    if (since > (freeBytes - limits.lowBytes()) / 8) {
      refresh();
    }
    return level == Level.NORMAL;
  }

  /**
   * Returns whether a follower may append this many bytes of records.
   *
   * <p>This can be true at the critical level, because a leader cannot commit a deletion before the
   * records already in its log. Their volume is small: leaders reject new records once a majority
   * is low on space.
   */
  public boolean admitsReplicated(long bytes) {
    return level != Level.CRITICAL || leaves(bytes, limits.controlReserveBytes());
  }

  /**
   * Returns whether a leader may append this many bytes of dead letters. Unlike other records, they
   * may use the space below the low threshold, because writing them is what frees space:
   *
   * <pre>
   * a queue's backlog fills the disk           producers are rejected
   * a worker drains it, and rejects job 3      job 3 is unfinished until its copy is written
   * the copy is rejected too                   retention keeps the log from job 3 on, forever
   * </pre>
   *
   * <p>A leader stops them before its followers have to, and before acks and commits stop.
   */
  public boolean admitsDeadLetters(int bytes) {
    return admits(bytes) || leaves(bytes, limits.controlReserveBytes() * 3 / 2);
  }

  /** Returns whether a leader may append an offset commit. Some space is left for deletions. */
  public boolean admitsCommits() {
    return level != Level.CRITICAL || leaves(0, limits.controlReserveBytes() / 2);
  }

  private boolean leaves(long bytes, long minFreeBytes) {
    try {
      return disk.usableBytes(directory) - bytes >= minFreeBytes;
    } catch (IOException e) {
      LOG.warn("Failed to read the free space of {}: {}", directory, e.getMessage());
      return false;
    }
  }

  /** Refreshes the level and allocates or releases the reserve. Call it about once per second. */
  public void check() {
    refresh();
    try {
      if (level == Level.CRITICAL) {
        releaseReserve();
      } else if (!reserved
          && level == Level.NORMAL
          && freeBytes - limits.reserveBytes() >= normalThreshold()) {
        allocateReserve();
      }
    } catch (IOException e) {
      LOG.warn("Failed to resize the disk reserve in {}: {}", directory, e.getMessage());
    }
  }

  private synchronized void refresh() {
    try {
      admittedSinceRefresh.set(0);
      freeBytes = disk.usableBytes(directory);
    } catch (IOException e) {
      LOG.warn("Failed to read the free space of {}: {}", directory, e.getMessage());
      return;
    }
    Level now = levelOf(freeBytes);
    if (now != level) {
      LOG.warn("Disk space of {} is now {} ({} bytes free)", directory, now, freeBytes);
      level = now;
      listener.run();
    }
  }

  /** Applies hysteresis, so that the level does not flap around a threshold. */
  private Level levelOf(long free) {
    // Releasing the reserve must not be enough to leave the critical level.
    long lowThreshold =
        limits.criticalBytes() + Math.max(limits.criticalBytes() / 2, limits.reserveBytes());
    if (free < limits.criticalBytes() || level == Level.CRITICAL && free < lowThreshold) {
      return Level.CRITICAL;
    }
    if (free < limits.lowBytes() || level != Level.NORMAL && free < normalThreshold()) {
      return Level.LOW;
    }
    return Level.NORMAL;
  }

  private long normalThreshold() {
    return limits.lowBytes() + limits.lowBytes() / 4;
  }

  private Path reserve() {
    return directory.resolve(RESERVE_FILE);
  }

  private void releaseReserve() throws IOException {
    reserved = false;
    if (!disk.exists(reserve())) {
      return;
    }
    try (DiskFile file = disk.open(reserve(), false)) {
      if (file.size() <= limits.startupReserveBytes()) {
        return;
      }
      file.truncate(limits.startupReserveBytes());
      file.sync();
    }
    LOG.warn("The disk of {} is full; released the reserve", directory);
    freeBytes = disk.usableBytes(directory);
  }

  /** Writes random bytes, because a file system can store zeros in next to no space. */
  private void allocateReserve() throws IOException {
    try (DiskFile file = disk.open(reserve(), true)) {
      ByteBuffer chunk = ByteBuffer.allocate(CHUNK_BYTES);
      file.read(chunk.limit(Long.BYTES), 0);
      long size = chunk.getLong(0) == 0 ? 0 : file.size(); // Replaces a reserve of zeros.
      var random = new SplittableRandom(size);
      while (size < limits.reserveBytes()) {
        random.nextBytes(chunk.array());
        chunk.clear().limit((int) Math.min(CHUNK_BYTES, limits.reserveBytes() - size));
        int length = chunk.remaining();
        file.write(chunk, size);
        size += length;
      }
      file.sync();
    }
    disk.syncDirectory(directory);
    reserved = true;
  }
}
