package io.millrace.queue.index;

import static io.millrace.queue.index.Expiries.NEVER;

import io.millrace.broker.time.Moment;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.message.QueuePriority;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Interprets a record's key and {@link QueueHeaders}.
 *
 * @param logTime the log time at which the record was appended
 * @param aborted whether its transaction was aborted
 * @param queueHeaders the last value of each queue header that the record has
 */
public record QueueRecord(
    RecordCursor view, long logTime, boolean aborted, Map<String, ByteBuffer> queueHeaders) {

  /** A record is appended less than this long after its log time. */
  public static final long LOG_TIME_RESOLUTION_MILLIS = 1000;

  /** The values of the priority header, highest first. */
  public static final List<String> PRIORITIES = List.of("high", "normal", "low");

  public static final String INVALID_REASON =
      "invalid queue header: times must be milliseconds, the delay at most %d days, and the priority one of %s"
          .formatted(QueueHeaders.MAX_DELAY.toDays(), PRIORITIES);

  /** Includes the day by which a producer's clock may be ahead. */
  private static final long MAX_DELAY_MILLIS = QueueHeaders.MAX_DELAY.plusDays(1).toMillis();

  /** Longer than any time, priority, queue name or redrive scope. */
  private static final int MAX_TEXT_BYTES = 1024;

  private static final int INVALID = -1;

  private static final List<String> NAMES =
      List.of(
          QueueHeaders.DELIVER_AT,
          QueueHeaders.EXPIRES_AT,
          QueueHeaders.DELAY,
          QueueHeaders.TTL,
          QueueHeaders.PRIORITY,
          QueueHeaders.MESSAGE_ID,
          QueueHeaders.REDRIVE_GROUP,
          QueueHeaders.REDRIVE_SCOPE);

  private static final byte[][] ENCODED_NAMES =
      NAMES.stream().map(name -> name.getBytes(StandardCharsets.UTF_8)).toArray(byte[][]::new);

  public QueueRecord(RecordCursor view, long logTime, boolean aborted) {
    this(view, logTime, aborted, view.headerCount() == 0 ? Map.of() : findQueueHeaders(view));
  }

  /**
   * Finds all queue headers in one pass. Indexing asks for them over a dozen times. With a search
   * for each, records with thousands of headers would hold up the thread that the queues share.
   */
  private static Map<String, ByteBuffer> findQueueHeaders(RecordCursor view) {
    Map<String, ByteBuffer> found = new HashMap<>();
    for (var each = view.headers(); each.next(); ) {
      for (int i = 0; i < ENCODED_NAMES.length; i++) {
        if (each.isNamed(ENCODED_NAMES[i])) {
          found.put(NAMES.get(i), each.value());
        }
      }
    }
    return found;
  }

  long offset() {
    return view.offset();
  }

  /** Returns the value of the last header with this name, or null. */
  @Nullable ByteBuffer header(String name) {
    if (view.headerCount() == 0) {
      return null;
    }
    ByteBuffer value = NAMES.contains(name) ? queueHeaders.get(name) : view.header(name);
    return value == null ? null : value.duplicate();
  }

  /**
   * Returns a queue header as text, or null if it is absent. One that is too long is returned as
   * empty, which is just as invalid.
   */
  @Nullable String text(String name) {
    ByteBuffer value = header(name);
    if (value == null) {
      return null;
    }
    return value.remaining() > MAX_TEXT_BYTES
        ? ""
        : StandardCharsets.UTF_8.decode(value).toString();
  }

  boolean isValid(Moment now) {
    long delay = time(QueueHeaders.DELAY, 0);
    // The timestamp keeps a record valid when the clock is set back after it was stored.
    long ahead = deliverAt() - Math.max(now.wall(), view.timestamp());
    return delay >= 0
        && deliverAt() >= 0
        && (hasDelay() ? delay : ahead) <= MAX_DELAY_MILLIS
        && time(QueueHeaders.TTL, 0) >= 0
        && expiresAt() >= 0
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

  private boolean hasDelay() {
    return header(QueueHeaders.DELAY) != null;
  }

  /** Returns the wall time at which the record is due, unless its delay ends first. */
  public long deliverAt() {
    return time(QueueHeaders.DELIVER_AT, hasDelay() ? NEVER : 0);
  }

  /** Returns the cluster time at which the record's delay ends, or {@link Expiries#NEVER}. */
  public long delayEnd() {
    return endOf(time(QueueHeaders.DELAY, NEVER));
  }

  /** Returns the wall time at which the record expires, or {@link Expiries#NEVER}. */
  long expiresAt() {
    return time(QueueHeaders.EXPIRES_AT, NEVER);
  }

  /**
   * Returns the cluster time at which the record's own TTL ends, or {@link Expiries#NEVER}. The TTL
   * counts from the append or from the restore of the queue, whichever is later.
   */
  long ttlEnd(long restoredMillis) {
    long start = Math.max(endOf(0), restoredMillis);
    return start + Math.min(time(QueueHeaders.TTL, NEVER), NEVER - start);
  }

  /**
   * Returns the cluster time since which a due record has been due. A queue's TTL counts from
   * there.
   *
   * <p>After a forward step, the wall clock says that the due time is long past, and the record
   * would expire at once. So the result is not earlier than the end of the delay that the producer
   * intended.
   */
  long dueSince(Moment now) {
    if (!hasDelay() && deliverAt() == 0) {
      return endOf(0);
    }
    long due =
        hasDelay()
            ? delayEnd()
            : Math.max(now.toClusterTime(deliverAt()), logTime + deliverAt() - view.timestamp());
    return Math.max(endOf(0), Math.min(due, now.cluster()));
  }

  /** Returns a cluster time by which a duration since the append has certainly passed. */
  private long endOf(long millis) {
    long appended = logTime + LOG_TIME_RESOLUTION_MILLIS;
    return appended + Math.min(millis, NEVER - appended);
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
