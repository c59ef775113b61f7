package io.millrace.simulation.platform;

import java.net.InetSocketAddress;
import java.time.Instant;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;

/** A simulated machine: its address, its disk and its clocks. Those outlive its processes. */
public final class Host {

  private static final long START_MILLIS = Instant.parse("2026-01-01T00:00:00Z").toEpochMilli();

  private final int id;
  private SimulatedDisk disk;
  private long nanoOrigin = TimeUnit.HOURS.toNanos(1);
  private long wallErrorMillis;
  private long maxLogDelayNanos;

  /** The id is the last byte of the address. */
  public Host(int id, SimulatedDisk disk) {
    this.id = id;
    this.disk = disk;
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
  }

  /** Loses or tears the unsynced writes, and gives the monotonic clock another origin. */
  public void reboot(RandomGenerator random) {
    disk.powerLoss();
    nanoOrigin = random.nextLong(TimeUnit.MINUTES.toNanos(1), TimeUnit.HOURS.toNanos(2));
  }

  public void setWallError(long millis) {
    wallErrorMillis = millis;
  }

  /** Disk operations take no time, so a slow disk delays the tasks that append to logs instead. */
  public void setMaxLogDelay(long millis) {
    maxLogDelayNanos = TimeUnit.MILLISECONDS.toNanos(millis);
  }

  long maxLogDelayNanos() {
    return maxLogDelayNanos;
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
