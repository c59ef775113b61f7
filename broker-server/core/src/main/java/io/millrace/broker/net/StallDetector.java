package io.millrace.broker.net;

import java.util.concurrent.TimeUnit;

/**
 * Measures how far a transfer lags behind a minimum rate. A plain idle timeout would let a client
 * hold memory forever by sending one byte at a time (a Slowloris attack).
 *
 * <p>One thread updates it at a time, and any thread may read it.
 */
final class StallDetector {

  static final int MIN_BYTES_PER_SECOND = 64 * 1024;

  /** The time at which a transfer at the minimum rate would have reached the current position. */
  private volatile long onScheduleUntilNanos;

  /** Resets the lag for a new frame. */
  void begin(long nowNanos) {
    onScheduleUntilNanos = nowNanos;
  }

  /** Records progress. A fast transfer reduces the lag but earns no credit for the future. */
  void transferred(long bytes, long nowNanos) {
    long next = onScheduleUntilNanos + bytes * TimeUnit.SECONDS.toNanos(1) / MIN_BYTES_PER_SECOND;
    onScheduleUntilNanos = next - nowNanos < 0 ? next : nowNanos;
  }

  long lagNanos(long nowNanos) {
    return nowNanos - onScheduleUntilNanos;
  }
}
