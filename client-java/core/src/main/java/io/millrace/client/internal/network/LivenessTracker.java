package io.millrace.client.internal.network;

import io.millrace.client.internal.util.Ticks;
import java.util.concurrent.TimeUnit;

/**
 * Detects a connection whose broker has stopped responding. A timed-out request still counts as
 * awaiting a response, so that several short timeouts add up.
 *
 * <p>Used on the event loop, except that any thread may call {@link #isSilentFor}.
 */
final class LivenessTracker {

  /** A shorter silence is no evidence that the broker is down. */
  private static final long MIN_SILENCE_MILLIS = 1_000;

  /** When bytes last arrived, including a partial frame. */
  private long lastReadNanos;

  /** When the wait for the next complete response began, or NEVER if none is expected. */
  private volatile long sinceNanos = Ticks.NEVER;

  /** When a slow transfer of records last made progress, or NEVER. */
  private long lastTransferNanos = Ticks.NEVER;

  /** Counts the last read as progress of a transfer. */
  void transferAdvanced() {
    lastTransferNanos = lastReadNanos;
  }

  /** Returns how much longer a request may wait for a slow transfer to make more progress. */
  long remainingTransferNanos(long timeoutMillis) {
    return lastTransferNanos == Ticks.NEVER ? 0 : remainingNanos(lastTransferNanos, timeoutMillis);
  }

  void bytesRead() {
    lastReadNanos = Ticks.now();
  }

  void requestSent() {
    if (sinceNanos == Ticks.NEVER) {
      sinceNanos = Ticks.now();
    }
  }

  void responseRead(boolean morePending) {
    sinceNanos = morePending ? Ticks.now() : Ticks.NEVER;
  }

  void reset() {
    sinceNanos = Ticks.NEVER;
  }

  boolean isSilentFor(long nanos) {
    long since = sinceNanos;
    return since != Ticks.NEVER && Ticks.now() - since > nanos;
  }

  private static long remainingNanos(long fromNanos, long timeoutMillis) {
    long limitMillis = Math.max(timeoutMillis, MIN_SILENCE_MILLIS);
    return fromNanos + TimeUnit.MILLISECONDS.toNanos(limitMillis) - Ticks.now();
  }

  /** Returns true if a request that just timed out should also close the connection. */
  boolean isDead(long timeoutMillis) {
    boolean waitedLongEnough =
        timeoutMillis >= MIN_SILENCE_MILLIS
            || isSilentFor(TimeUnit.MILLISECONDS.toNanos(MIN_SILENCE_MILLIS));
    return waitedLongEnough && remainingNanos(lastReadNanos, timeoutMillis) <= 0;
  }
}
