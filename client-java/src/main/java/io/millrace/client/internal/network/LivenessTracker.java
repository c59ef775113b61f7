package io.millrace.client.internal.network;

import io.millrace.client.internal.util.Ticks;
import java.util.concurrent.TimeUnit;

/**
 * How long nothing came over a connection on which answers are owed. A request that nobody waits
 * for any more is still owed one: with short timeouts it takes several to tell that a machine is
 * gone.
 *
 * <p>Threads: the event loop of its link; {@link #isSilentFor} any.
 */
final class LivenessTracker {

  /** A shorter silence says nothing about the machine behind it. */
  private static final long MIN_SILENCE_MILLIS = 1_000;

  /** When the last bytes came, a whole frame or not. */
  private long lastReadNanos;

  /** Since when an answer is owed and no whole one was read; NEVER = no answer is owed. */
  private volatile long sinceNanos = Ticks.NEVER;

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

  /** Answers are owed and none came for so long. */
  boolean isSilentFor(long nanos) {
    long since = sinceNanos;
    return since != Ticks.NEVER && Ticks.now() - since > nanos;
  }

  /**
   * After a timeout: how much longer bytes may take until the connection counts as dead; 0 or less
   * = they took too long.
   */
  long remainingNanos(long timeoutMillis) {
    long limitMillis = Math.max(timeoutMillis, MIN_SILENCE_MILLIS);
    return lastReadNanos + TimeUnit.MILLISECONDS.toNanos(limitMillis) - Ticks.now();
  }

  /** Whether a timeout means that there is nobody behind the connection any more. */
  boolean isDead(long timeoutMillis) {
    boolean waitedLongEnough =
        timeoutMillis >= MIN_SILENCE_MILLIS
            || isSilentFor(TimeUnit.MILLISECONDS.toNanos(MIN_SILENCE_MILLIS));
    return waitedLongEnough && remainingNanos(timeoutMillis) <= 0;
  }
}
