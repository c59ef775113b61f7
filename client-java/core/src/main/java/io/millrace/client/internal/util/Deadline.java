package io.millrace.client.internal.util;

import java.util.concurrent.TimeUnit;

/**
 * The time limit of an operation, shared by all of its requests and retries.
 *
 * @param startNanos when the operation started, in {@link Ticks}
 */
public record Deadline(long startNanos, long timeoutMillis) {

  public static final Deadline NONE = new Deadline(0, Long.MAX_VALUE);

  public static Deadline after(long timeoutMillis) {
    return new Deadline(Ticks.now(), timeoutMillis);
  }

  /** Returns the time left, or 0 if the deadline has passed. */
  public long remainingMillis() {
    return Math.max(0, timeoutMillis - TimeUnit.NANOSECONDS.toMillis(Ticks.now() - startNanos));
  }
}
