package io.millrace.client.internal.util;

/**
 * The monotonic nanosecond clock of the client's deadlines and timers. Unlike {@link
 * System#nanoTime}, its values can be compared directly.
 */
public final class Ticks {

  /** Later than any real time. */
  public static final long NEVER = Long.MAX_VALUE;

  private static volatile long origin = System.nanoTime();

  private Ticks() {}

  public static long now() {
    return System.nanoTime() - origin;
  }

  /** Returns the value of {@link System#nanoTime} that corresponds to tick 0. */
  static long origin() {
    return origin;
  }

  /** Moves the clock of every client in this JVM forward, so that a test need not wait. */
  static synchronized void advance(long nanos) {
    origin -= nanos;
  }
}
