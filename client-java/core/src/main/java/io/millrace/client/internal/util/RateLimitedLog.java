package io.millrace.client.internal.util;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;

/**
 * Logs at most five warnings in ten seconds. The next warning after that reports how many were
 * suppressed. Thread-safe.
 */
public final class RateLimitedLog {

  private static final int MAX_PER_WINDOW = 5;
  private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final Logger log;
  private final String owner;
  private final Executor writer;

  @GuardedBy("this")
  private long windowEndNanos;

  @GuardedBy("this")
  private int logged;

  @GuardedBy("this")
  private long suppressed;

  /**
   * @param owner begins each message, such as {@code "Group billing"}
   * @param writer writes the messages, for example after a lock is released
   */
  public RateLimitedLog(Logger log, String owner, Executor writer) {
    this.log = log;
    this.owner = owner;
    this.writer = writer;
  }

  /**
   * Logs the message, and the stack trace if there is a cause. Returns false if it is suppressed.
   */
  public synchronized boolean warn(String message, @Nullable Throwable cause) {
    if (Ticks.now() >= windowEndNanos) {
      windowEndNanos = Ticks.now() + WINDOW_NANOS;
      logged = 0;
    }
    if (logged == MAX_PER_WINDOW) {
      suppressed++;
      return false;
    }
    String suffix = suppressed == 0 ? "" : " (" + suppressed + " similar messages suppressed)";
    logged++;
    suppressed = 0;
    writer.execute(() -> write(message + suffix, cause));
    return true;
  }

  private void write(String message, @Nullable Throwable cause) {
    String text = owner + ": " + message;
    try {
      log.warn(text, cause);
    } catch (RuntimeException e) {
      log.warn(text, e); // The application's exception threw from getMessage().
    }
  }
}
