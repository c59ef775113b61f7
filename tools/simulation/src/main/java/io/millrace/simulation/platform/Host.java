package io.millrace.simulation.platform;

import io.millrace.broker.common.Platform;
import java.net.InetSocketAddress;
import java.time.Instant;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;

/** A simulated machine: its address, its disk and its clocks. Those outlive its processes. */
public final class Host {

  private static final long START_MILLIS = Instant.parse("2026-01-01T00:00:00Z").toEpochMilli();

  private static final long NORMAL_FSYNC_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

  private final int id;
  private SimulatedDisk disk;
  private long nanoOrigin = TimeUnit.HOURS.toNanos(1);
  private long wallErrorMillis;
  private long maxFsyncNanos = NORMAL_FSYNC_NANOS;
  private boolean starved;

  /** The id is the last byte of the address. */
  public Host(int id, SimulatedDisk disk) {
    this.id = id;
    replaceDisk(disk);
  }

  public int id() {
    return id;
  }

  /** No real socket is ever opened. A loopback address spares the brokers their logins. */
  public static InetSocketAddress addressOf(int id) {
    return new InetSocketAddress("127.0.0." + id, 19_801);
  }

  public SimulatedDisk disk() {
    return disk;
  }

  public void replaceDisk(SimulatedDisk empty) {
    disk = empty;
    disk.setSyncDelay(this::awaitFsync);
  }

  /** Lets an fsync take simulated time, unless the operator is formatting the disk from outside. */
  private void awaitFsync() {
    if (Platform.current() instanceof SimulatedProcess process && process.host == this) {
      process.waitUntil(() -> false, process.random().nextLong(maxFsyncNanos / 2, maxFsyncNanos));
    }
  }

  /** Loses or tears the unsynced writes, and gives the monotonic clock another origin. */
  public void reboot(RandomGenerator random) {
    disk.powerLoss();
    nanoOrigin = random.nextLong(TimeUnit.MINUTES.toNanos(1), TimeUnit.HOURS.toNanos(2));
  }

  public void setWallError(long millis) {
    wallErrorMillis = millis;
  }

  /** Has each fsync take between half of this time and all of it. 0 restores the normal speed. */
  public void setMaxFsyncMillis(long millis) {
    maxFsyncNanos = Math.max(NORMAL_FSYNC_NANOS, TimeUnit.MILLISECONDS.toNanos(millis));
  }

  /** On a starved host, every task waits for a processor. */
  public void setStarved(boolean starved) {
    this.starved = starved;
  }

  boolean isStarved() {
    return starved;
  }

  long nanoTimeAt(long now) {
    return nanoOrigin + now;
  }

  long wallMillisAt(long now) {
    return trueWallMillisAt(now) + wallErrorMillis;
  }

  /** Returns what a correct wall clock shows, the given nanoseconds after the start. */
  public static long trueWallMillisAt(long now) {
    return START_MILLIS + TimeUnit.NANOSECONDS.toMillis(now);
  }
}
