package io.millrace.broker.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How much room is left on the disk of a broker's data, as a state that everybody asks before it
 * writes much:
 *
 * <pre>
 * ROOMY     everything goes
 * LOW       below {@code lowBytes}: no records from producers, no new topics
 * CRITICAL  below {@code criticalBytes}: followers take only the records that leaders have in
 *           their logs already, see {@link #admitsReplicated}; no checkpoints. What makes room
 *           again still works: deleting topics and records, elections, metadata
 * </pre>
 *
 * <p>Owns: the file {@code reserve}, which holds space that is given back to the file system in
 * CRITICAL, so that what makes room has room itself, and taken again when there is enough. A part
 * of it stays for {@link #releaseReserveForStartup}: a broker that dies on a full disk has to start
 * there.
 *
 * <p>Threads: {@link #check} by one; the rest any, without blocking, except that {@link #admits}
 * asks the file system when much was written since the last look, which touches no disk.
 */
public final class DiskSpace {

  /** Ordered from good to bad. */
  public enum Level {
    NORMAL,
    LOW,
    CRITICAL
  }

  /**
   * @param reserveBytes size of the reserve, 0 = none
   */
  public record Limits(long lowBytes, long criticalBytes, long reserveBytes) {

    private static final long MAX_LOW_BYTES = 1L << 30;
    private static final long MAX_RESERVE_BYTES = 64L << 20;

    public Limits {
      if (criticalBytes < 1 || lowBytes < criticalBytes || reserveBytes < 0) {
        throw new IllegalArgumentException(
            "disk limits of "
                + lowBytes
                + " (low), "
                + criticalBytes
                + " (critical) and "
                + reserveBytes
                + " bytes (reserve): low must be at least critical, critical at least 1");
      }
    }

    /** A tenth of the disk and at most a gibibyte is little. */
    public static Limits forDiskOf(long totalBytes) {
      return withLow(Math.max(4, Math.min(MAX_LOW_BYTES, totalBytes / 10)));
    }

    /** What of the reserve only a start may use. */
    public long startupReserveBytes() {
      return Math.min(STARTUP_BYTES, reserveBytes / 2);
    }

    /** What is not given to records, but kept for the entries that make room. */
    long controlReserveBytes() {
      return reserveBytes / 4;
    }

    /** With the other limits in proportion. */
    public static Limits withLow(long low) {
      return new Limits(low, low / 4, Math.min(MAX_RESERVE_BYTES, low / 4));
    }
  }

  public static final String RESERVE_FILE = "reserve";

  private static final Logger LOG = LoggerFactory.getLogger(DiskSpace.class);

  private static final int CHUNK_BYTES = 1 << 20;

  /** What a start writes: at most two new votes files and some small ones. */
  private static final int STARTUP_BYTES = 3 << 20;

  private final Disk disk;
  private final Path directory;
  private final Limits limits;
  private final AtomicLong admittedSinceRefresh = new AtomicLong();
  private volatile long freeBytes = Long.MAX_VALUE;
  private volatile Level level = Level.NORMAL;
  private volatile Runnable listener = () -> {};
  private boolean reserved; // of the one that calls check

  public DiskSpace(Disk disk, Path directory, Limits limits) {
    this.disk = disk;
    this.directory = directory;
    this.limits = limits;
  }

  /**
   * Gives the reserve back if there is hardly a byte left, so that a broker can start; only by the
   * one that holds the directory's lock.
   */
  public static void releaseReserveForStartup(Disk disk, Path directory) throws IOException {
    Path reserve = directory.resolve(RESERVE_FILE);
    if (disk.exists(reserve) && disk.usableBytes(directory) < STARTUP_BYTES) {
      disk.delete(reserve);
      LOG.warn("{}: the disk is full; the reserve was given back to start", directory);
    }
  }

  /** Calls it after each change of the level, on the thread that found it; it must not block. */
  public void onChange(Runnable newListener) {
    listener = newListener;
  }

  public Limits limits() {
    return limits;
  }

  public Level level() {
    return level;
  }

  /** At the last look; what was admitted since is not subtracted. */
  public long freeBytes() {
    return freeBytes;
  }

  /** True if records may be appended; they count as written from now on. */
  public boolean admits(int bytes) {
    if (level != Level.NORMAL) {
      return false;
    }
    long since = admittedSinceRefresh.addAndGet(bytes);
    // Other brokers may write to the same disk: look again long before our own share is used up.
    if (since > (freeBytes - limits.lowBytes()) / 8) {
      refresh();
    }
    return level == Level.NORMAL;
  }

  /**
   * True if a follower may append so many bytes of records.
   *
   * <p>Also in CRITICAL, as long as most of the reserve is there: a leader commits nothing before
   * what its log has already, not even that records go. A new one could not begin its term. Leaders
   * stop to take records when a majority is not ROOMY, so this is not much.
   */
  public boolean admitsReplicated(long bytes) {
    if (level != Level.CRITICAL) {
      return true;
    }
    try {
      return disk.usableBytes(directory) - bytes >= limits.controlReserveBytes();
    } catch (IOException e) {
      LOG.warn("{}: free space cannot be read: {}", directory, e.getMessage());
      return false;
    }
  }

  /** Looks at the disk and takes or gives back the reserve. Call it every second or so. */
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
      LOG.warn("{}: the disk reserve cannot be changed: {}", directory, e.getMessage());
    }
  }

  private synchronized void refresh() {
    try {
      admittedSinceRefresh.set(0);
      freeBytes = disk.usableBytes(directory);
    } catch (IOException e) {
      LOG.warn("{}: free space cannot be read: {}", directory, e.getMessage());
      return;
    }
    Level now = levelOf(freeBytes);
    if (now != level) {
      LOG.warn("{}: disk space is {}: {} bytes are free", directory, now, freeBytes);
      level = now;
      listener.run();
    }
  }

  /** Somewhat more room is needed to get better than to stay so: it must not flap. */
  private Level levelOf(long free) {
    // The reserve is part of what is free then; with it alone nothing is better.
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
    LOG.warn("{}: the disk is full; the reserve was given back", directory);
    freeBytes = disk.usableBytes(directory);
  }

  /** Written in full, since a file with holes reserves nothing. A half one is made longer. */
  private void allocateReserve() throws IOException {
    try (DiskFile file = disk.open(reserve(), true)) {
      long size = file.size();
      ByteBuffer zeros = ByteBuffer.allocate(CHUNK_BYTES);
      while (size < limits.reserveBytes()) {
        zeros.clear().limit((int) Math.min(CHUNK_BYTES, limits.reserveBytes() - size));
        int length = zeros.remaining();
        file.write(zeros, size);
        size += length;
      }
      file.sync();
    }
    disk.syncDirectory(directory);
    reserved = true;
  }
}
