package io.millrace.broker.io;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Keeps work to a number of bytes per second, evenly, all users together: time in which nothing was
 * done is not made up for.
 *
 * <p>Threads: any; whoever comes first goes first. Errors: {@link InterruptedIOException} if
 * interrupted while it waits.
 */
public final class RateThrottler implements Throttler {

  /** {@link TimeUnit#sleep}, or what a test puts in its place. */
  public interface Sleeper {
    void sleepNanos(long nanos) throws InterruptedException;
  }

  private static final double NANOS_PER_SECOND = 1e9;

  /** Who gives up waits for at most so long; before a large segment the whole is minutes. */
  private static final long MAX_SLEEP_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private final double nanosPerByte;
  private final LongSupplier nanoClock;
  private final Sleeper sleeper;
  private final ReentrantLock lock = new ReentrantLock();
  private long freeAtNanos; // guarded by lock

  public RateThrottler(long bytesPerSecond, LongSupplier nanoClock, Sleeper sleeper) {
    if (bytesPerSecond < 1) {
      throw new IllegalArgumentException(
          "bytesPerSecond is " + bytesPerSecond + ", must be positive");
    }
    this.nanosPerByte = NANOS_PER_SECOND / bytesPerSecond;
    this.nanoClock = nanoClock;
    this.sleeper = sleeper;
    this.freeAtNanos = nanoClock.getAsLong();
  }

  public static RateThrottler ofSystem(long bytesPerSecond) {
    return new RateThrottler(bytesPerSecond, System::nanoTime, TimeUnit.NANOSECONDS::sleep);
  }

  @Override
  public void beforeRead(int bytes) throws IOException {
    await(bytes, () -> false);
  }

  /** Returns when so many bytes may be moved, or soon after {@code over} says that none will be. */
  public void await(long bytes, BooleanSupplier cancelled) throws InterruptedIOException {
    long waitNanos = reserve(bytes);
    while (waitNanos > 0 && !cancelled.getAsBoolean()) {
      long sleepNanos = Math.min(waitNanos, MAX_SLEEP_NANOS);
      try {
        sleeper.sleepNanos(sleepNanos);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted");
      }
      waitNanos -= sleepNanos;
    }
  }

  /** Takes the next free time for so many bytes; how long it is until then. */
  private long reserve(long bytes) {
    lock.lock();
    try {
      long now = nanoClock.getAsLong();
      long waitNanos = Math.max(0, freeAtNanos - now);
      freeAtNanos = now + waitNanos + (long) (bytes * nanosPerByte);
      return waitNanos;
    } finally {
      lock.unlock();
    }
  }
}
