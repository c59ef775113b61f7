package io.millrace.broker.net;

import java.util.concurrent.TimeUnit;

/**
 * How far one direction of a connection has fallen behind the least speed. A frame or response that
 * trickles holds memory as long as one that stands still, so single bytes do not count as progress.
 *
 * <p>Threads: changed by one at a time, read by any.
 */
final class StallDetector {

  static final int MIN_BYTES_PER_SECOND = 64 * 1024;

  /** When all that has moved would have moved at the least speed. */
  private volatile long onScheduleUntilNanos;

  /** A new frame or response: nothing of it is late. */
  void begin(long nowNanos) {
    onScheduleUntilNanos = nowNanos;
  }

  /** More than the least speed makes up for the past, and gives nothing in advance. */
  void transferred(long bytes, long nowNanos) {
    long next = onScheduleUntilNanos + bytes * TimeUnit.SECONDS.toNanos(1) / MIN_BYTES_PER_SECOND;
    onScheduleUntilNanos = next - nowNanos < 0 ? next : nowNanos;
  }

  long lagNanos(long nowNanos) {
    return nowNanos - onScheduleUntilNanos;
  }
}
