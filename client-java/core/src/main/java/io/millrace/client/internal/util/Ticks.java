package io.millrace.client.internal.util;

/**
 * A monotonic nanosecond clock. Unlike {@link System#nanoTime}, its values can be compared
 * directly.
 */
public final class Ticks {

  /** Later than any real time. */
  public static final long NEVER = Long.MAX_VALUE;

  private static final long ORIGIN = System.nanoTime();

  private Ticks() {}

  public static long now() {
    return System.nanoTime() - ORIGIN;
  }
}
