package io.millrace.broker.io;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Limits the combined byte rate of all callers, in arrival order. Idle time does not build up
 * credit for a burst. Thread-safe; an interrupt causes an {@link InterruptedIOException}.
 */
public final class RateThrottler {

  /** Sleeps. Tests replace it together with the clock. */
  public interface Sleeper {
    void sleepNanos(long nanos) throws InterruptedException;
  }

  private static final double NANOS_PER_SECOND = 1e9;

  /** Bounds how long a cancellation goes unnoticed. */
  private static final long MAX_SLEEP_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private final double nanosPerByte;
  private final LongSupplier nanoClock;
  private final Sleeper sleeper;

  @GuardedBy("this")
  private long freeAtNanos;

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
    return new RateThrottler(
        bytesPerSecond, Platform.current()::nanoTime, Platform.current()::sleep);
  }

  /** Blocks until {@code bytes} may be transferred or the caller is cancelled. */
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

  /** Reserves the next free time slot and returns the nanoseconds until it starts. */
  public synchronized long reserve(long bytes) {
    long now = nanoClock.getAsLong();
    long waitNanos = Math.max(0, freeAtNanos - now);
    freeAtNanos = now + waitNanos + (long) (bytes * nanosPerByte);
    return waitNanos;
  }
}
