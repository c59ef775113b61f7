package io.millrace.client.internal.fetch;

import io.millrace.client.internal.util.Ticks;
import java.util.concurrent.TimeUnit;

/** Says in one line what a partition of a reader is doing, or what it waits for. */
final class HealthText {

  /** A broker that has nothing says so far sooner. */
  private static final long LATE_ANSWER_NANOS = TimeUnit.SECONDS.toNanos(5);

  private HealthText() {}

  static String of(Cursor cursor, long nowNanos) {
    StringBuilder text = new StringBuilder(cursor.partition.toString()).append(": ");
    if (cursor.hasPosition()) {
      text.append("position ").append(cursor.position).append("; ");
    }
    text.append(state(cursor, nowNanos));
    if (cursor.recordsLost > 0) {
      text.append("; ")
          .append(cursor.recordsLost)
          .append(" records were lost by retention and skipped");
    }
    return text.toString();
  }

  /** True when there is nothing to tell: all was handed out, and a broker is asked for more. */
  static boolean isIdle(Cursor cursor, long nowNanos) {
    return cursor.failure == null
        && cursor.hasPosition()
        && !cursor.isPaused(nowNanos)
        && !cursor.starvesByCredit()
        && Math.min(cursor.deliverUpTo, cursor.fetchOffset) <= cursor.position
        && cursor.recordsLost == 0
        && cursor.lastError.isEmpty()
        && cursor.fetch != null
        && nowNanos - cursor.fetch.sentNanos() < LATE_ANSWER_NANOS;
  }

  private static String state(Cursor cursor, long nowNanos) {
    if (cursor.failure != null) {
      return "stopped: " + cursor.failure.getMessage();
    }
    if (!cursor.hasPosition()) {
      return "looking up the position" + because(cursor);
    }
    if (cursor.isPaused(nowNanos)) {
      return cursor.pausedUntilNanos == Ticks.NEVER
          ? "held"
          : "held for "
              + TimeUnit.NANOSECONDS.toMillis(cursor.pausedUntilNanos - nowNanos)
              + " ms more";
    }
    if (cursor.starvesByCredit()) {
      return (cursor.fetchOffset - cursor.position)
          + " records kept back until those handed over are processed"
          + because(cursor);
    }
    long waiting = Math.min(cursor.deliverUpTo, cursor.fetchOffset) - cursor.position;
    if (waiting > 0) {
      return waiting + " records wait here for poll";
    }
    if (cursor.fetch != null) {
      return "broker "
          + cursor.fetch.broker()
          + " is asked since "
          + TimeUnit.NANOSECONDS.toMillis(nowNanos - cursor.fetch.sentNanos())
          + " ms and has nothing yet"
          + because(cursor);
    }
    if (!cursor.lastError.isEmpty()) {
      long wait = cursor.notBeforeNanos - nowNanos;
      return "asking again"
          + (wait > 0 ? " in " + TimeUnit.NANOSECONDS.toMillis(wait) + " ms" : "")
          + because(cursor);
    }
    return "waits for its turn to be fetched";
  }

  private static String because(Cursor cursor) {
    return cursor.lastError.isEmpty() ? "" : " (" + cursor.lastError + ")";
  }
}
