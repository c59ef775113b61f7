package io.millrace.tools.cli;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/**
 * Limits a loop to a constant rate: record n is due n / rate seconds after the start. Not
 * thread-safe.
 */
public final class Throttler {
  private static final long NANOS_PER_SECOND = TimeUnit.SECONDS.toNanos(1);
  private static final long MAX_CATCH_UP_NANOS = NANOS_PER_SECOND;

  /** Waits until {@link System#nanoTime} reaches the given value. */
  interface Sleeper {
    void sleepUntil(long nanoTime) throws InterruptedException;
  }

  private final double nanosPerRecord;
  private final LongSupplier clock;
  private final Sleeper sleeper;
  private long base;
  private long sent;

  /** Creates a throttler. A rate of 0 means unlimited. */
  public Throttler(double perSecond) {
    this(perSecond, System::nanoTime, Throttler::sleepUntil);
  }

  Throttler(double perSecond, LongSupplier clock, Sleeper sleeper) {
    this.nanosPerRecord = perSecond <= 0 ? 0 : NANOS_PER_SECOND / perSecond;
    this.clock = clock;
    this.sleeper = sleeper;
    this.base = clock.getAsLong();
  }

  /**
   * Creates a throttler that wakes up for each record. The default one sleeps for whole
   * milliseconds on Java 17, which uses less CPU but adds up to a millisecond to a measured
   * latency.
   */
  public static Throttler precise(double perSecond) {
    return new Throttler(perSecond, System::nanoTime, Throttler::parkUntil);
  }

  /** Waits until the next record is due. A long stall restarts the schedule, to avoid a burst. */
  public void await() throws InterruptedException {
    if (nanosPerRecord == 0) {
      return;
    }
    long due = dueNanos();
    long now = clock.getAsLong();
    if (now - due > MAX_CATCH_UP_NANOS) {
      base = now;
      sent = 0;
      due = now;
    }
    sleeper.sleepUntil(due);
    sent++;
  }

  /**
   * Waits until the next record is due and returns its due time, or the current time if the rate is
   * unlimited. The schedule never restarts, so latency measured from the due time includes stalls
   * (no coordinated omission).
   */
  public long awaitOpenLoop() throws InterruptedException {
    if (nanosPerRecord == 0) {
      return clock.getAsLong();
    }
    long due = dueNanos();
    sleeper.sleepUntil(due);
    sent++;
    return due;
  }

  private long dueNanos() {
    return base + (long) (sent * nanosPerRecord);
  }

  private static void parkUntil(long nanoTime) throws InterruptedException {
    while (nanoTime - System.nanoTime() > 0) {
      LockSupport.parkNanos(nanoTime - System.nanoTime());
      if (Thread.interrupted()) {
        throw new InterruptedException();
      }
    }
  }

  private static void sleepUntil(long nanoTime) throws InterruptedException {
    TimeUnit.NANOSECONDS.sleep(nanoTime - System.nanoTime());
  }
}
