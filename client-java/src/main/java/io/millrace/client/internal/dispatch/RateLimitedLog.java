package io.millrace.client.internal.dispatch;

import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.util.Ticks;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;

/**
 * Logs at most five warnings in ten seconds. The next warning after that reports how many were
 * suppressed. Not thread-safe.
 */
final class RateLimitedLog {

  private static final int MAX_PER_WINDOW = 5;
  private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final Logger log;
  private final GroupSession session;
  private long windowEndNanos;
  private int logged;
  private long suppressed;

  RateLimitedLog(Logger log, GroupSession session) {
    this.log = log;
    this.session = session;
  }

  /** Logs the message, and the stack trace if there is a cause, after the lock is released. */
  void warn(String message, Throwable cause) {
    if (Ticks.now() >= windowEndNanos) {
      windowEndNanos = Ticks.now() + WINDOW_NANOS;
      logged = 0;
    }
    if (logged == MAX_PER_WINDOW) {
      suppressed++;
      return;
    }
    String suffix = suppressed == 0 ? "" : " (" + suppressed + " similar messages suppressed)";
    logged++;
    suppressed = 0;
    session.lock().defer(() -> write(message + suffix, cause));
  }

  private void write(String message, Throwable cause) {
    String text = "Group " + session.config().group() + ": " + message;
    try {
      log.warn(text, cause);
    } catch (RuntimeException e) {
      log.warn(text, e); // The application's exception threw from getMessage().
    }
  }
}
