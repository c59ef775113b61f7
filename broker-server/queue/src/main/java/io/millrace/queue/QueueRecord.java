package io.millrace.queue;

import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.QueuePriority;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;

/**
 * Interprets a record's key and {@link QueueHeaders}.
 *
 * @param logTime the log time at which the record was appended
 * @param aborted whether its transaction was aborted
 */
record QueueRecord(RecordView view, long logTime, boolean aborted) {

  /** A record is appended less than this long after its log time. */
  static final long LOG_TIME_RESOLUTION_MILLIS = 1000;

  /** The values of the priority header, highest first. */
  static final List<String> PRIORITIES = List.of("high", "normal", "low");

  static final String INVALID_REASON =
      "invalid queue header: times must be epoch milliseconds, the delay at most %d days, and the priority one of %s"
          .formatted(QueueHeaders.MAX_DELAY.toDays(), PRIORITIES);

  /** Includes the day by which a producer's clock may be ahead. */
  private static final long MAX_DELAY_MILLIS = QueueHeaders.MAX_DELAY.plusDays(1).toMillis();

  private static final int INVALID = -1;

  long offset() {
    return view.offset();
  }

  /** Returns the value of the last header with this name, or null. */
  byte[] header(String name) {
    for (int i = view.headers().size() - 1; i >= 0; i--) {
      if (view.headers().get(i).key().equals(name)) {
        return view.headers().get(i).value();
      }
    }
    return null;
  }

  /** Returns a header or, for an empty name, the key as text. Returns null if it is absent. */
  String text(String name) {
    byte[] value = name.isEmpty() ? view.key() : header(name);
    return value == null ? null : new String(value, StandardCharsets.UTF_8);
  }

  boolean isValid() {
    long deliverAt = deliverAt();
    return deliverAt >= 0
        && deliverAt - logTime <= MAX_DELAY_MILLIS
        && expiresAt(0) >= 0
        && priority() != QueuePriority.PRIORITY_NONE;
  }

  /** Returns {@code PRIORITY_NONE} if the header is invalid. */
  QueuePriority priority() {
    return switch (Objects.requireNonNullElse(text(QueueHeaders.PRIORITY), "normal")) {
      case "high" -> QueuePriority.PRIORITY_HIGH;
      case "normal" -> QueuePriority.PRIORITY_NORMAL;
      case "low" -> QueuePriority.PRIORITY_LOW;
      default -> QueuePriority.PRIORITY_NONE;
    };
  }

  long deliverAt() {
    return time(QueueHeaders.DELIVER_AT, 0);
  }

  /** Returns the expiry time under a queue's TTL (0 for none), or {@code Long.MAX_VALUE}. */
  long expiresAt(long ttlMillis) {
    long own = time(QueueHeaders.EXPIRES_AT, Long.MAX_VALUE);
    if (ttlMillis == 0) {
      return own;
    }
    long due = Math.max(deliverAt(), logTime + LOG_TIME_RESOLUTION_MILLIS);
    return Math.min(own, due + ttlMillis);
  }

  private long time(String header, long absent) {
    String text = text(header);
    try {
      return text == null ? absent : Long.parseLong(text);
    } catch (NumberFormatException e) {
      return INVALID;
    }
  }
}
