package io.millrace.client.consumer;

import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The origin and failure history of a record in a dead-letter topic. Each field is stored as a
 * UTF-8 header. Times are in milliseconds since the epoch.
 *
 * @param originTopic the topic that the record was originally produced to
 * @param originPartition the original partition
 * @param originOffset the original offset
 * @param originTimestampMillis the original timestamp
 * @param group the consumer group or queue group that failed to process the record
 * @param attempts the number of attempts
 * @param kind the classification of the last failure
 * @param reason the class and message of the last exception, or null
 * @param stack its stack trace, truncated to {@link #MAX_STACK_CHARS}, or null
 * @param firstFailureMillis the time of the first failure
 * @param lastFailureMillis the time of the last failure
 */
public record FailureHeaders(
    String originTopic,
    int originPartition,
    long originOffset,
    long originTimestampMillis,
    @Nullable String group,
    int attempts,
    FailureKind kind,
    @Nullable String reason,
    @Nullable String stack,
    long firstFailureMillis,
    long lastFailureMillis) {

  /** Names the only group that should process a redriven dead letter. Other groups skip it. */
  public static final String REDRIVE_GROUP = QueueHeaders.REDRIVE_GROUP;

  public static final int MAX_STACK_CHARS = 4_096;
  public static final int MAX_REASON_CHARS = 1_024;

  private static final int MAX_SHORTENED_FRAMES = 32;

  /** Parses a record's failure headers, or returns null if it has none. */
  public static @Nullable FailureHeaders of(ConsumerRecord<?, ?> record) {
    List<Header> headers = record.headers();
    String topic = TextHeaders.text(headers, FailureHeaderNames.ORIGIN_TOPIC);
    if (topic == null) {
      return null;
    }
    return new FailureHeaders(
        topic,
        (int) number(headers, FailureHeaderNames.ORIGIN_PARTITION, -1),
        number(headers, FailureHeaderNames.ORIGIN_OFFSET, -1),
        number(headers, FailureHeaderNames.ORIGIN_TIMESTAMP, record.timestampMillis()),
        TextHeaders.text(headers, FailureHeaderNames.GROUP),
        (int) number(headers, FailureHeaderNames.ATTEMPTS, 0),
        kind(TextHeaders.text(headers, FailureHeaderNames.KIND)),
        TextHeaders.text(headers, FailureHeaderNames.REASON),
        TextHeaders.text(headers, FailureHeaderNames.STACK),
        number(headers, FailureHeaderNames.FIRST_AT, 0),
        number(headers, FailureHeaderNames.LAST_AT, 0));
  }

  /** Returns false for a dead letter that was redriven for another group. */
  public static boolean isAddressedTo(
      String group,
      String topic,
      byte @Nullable [] key,
      byte @Nullable [] value,
      List<Header> headers) {
    String target = TextHeaders.text(headers, REDRIVE_GROUP);
    if (target == null || target.equals(group)) {
      return true;
    }
    String scope = TextHeaders.text(headers, QueueHeaders.REDRIVE_SCOPE);
    return scope != null && !scope.equals(QueueHeaders.redriveScope(topic, key, value));
  }

  private static long number(List<Header> headers, String name, long defaultValue) {
    Long number = TextHeaders.number(headers, name);
    return number == null ? defaultValue : number;
  }

  private static FailureKind kind(@Nullable String text) {
    for (FailureKind kind : FailureKind.values()) {
      if (kind.name().equals(text)) {
        return kind;
      }
    }
    return FailureKind.UNKNOWN;
  }

  /** Returns the given headers without any failure headers. */
  public static List<Header> without(List<Header> headers) {
    return headers.stream().filter(h -> !FailureHeaderNames.ALL.contains(h.key())).toList();
  }

  /** Returns the given headers with their failure headers replaced by these. */
  public List<Header> addTo(List<Header> headers) {
    List<Header> all = new ArrayList<>(without(headers));
    TextHeaders.add(all, FailureHeaderNames.ORIGIN_TOPIC, originTopic);
    TextHeaders.add(all, FailureHeaderNames.ORIGIN_PARTITION, originPartition);
    TextHeaders.add(all, FailureHeaderNames.ORIGIN_OFFSET, originOffset);
    TextHeaders.add(all, FailureHeaderNames.ORIGIN_TIMESTAMP, originTimestampMillis);
    TextHeaders.add(all, FailureHeaderNames.GROUP, group);
    TextHeaders.add(all, FailureHeaderNames.ATTEMPTS, attempts);
    TextHeaders.add(all, FailureHeaderNames.KIND, kind);
    TextHeaders.add(all, FailureHeaderNames.REASON, truncate(reason, MAX_REASON_CHARS));
    TextHeaders.add(all, FailureHeaderNames.STACK, truncate(stack, MAX_STACK_CHARS));
    TextHeaders.add(all, FailureHeaderNames.FIRST_AT, firstFailureMillis);
    TextHeaders.add(all, FailureHeaderNames.LAST_AT, lastFailureMillis);
    return all;
  }

  private static @Nullable String truncate(@Nullable String text, int chars) {
    return text == null || text.length() <= chars ? text : text.substring(0, chars);
  }

  /** Returns an exception's class and message, even if its {@code getMessage} throws. */
  public static String reasonOf(Throwable failure) {
    String name = failure.getClass().getName();
    try {
      String message = failure.getMessage();
      return message == null ? name : name + ": " + message;
    } catch (RuntimeException e) {
      return name + ", whose getMessage() threw " + e.getClass().getName();
    }
  }

  /**
   * Returns an exception's stack trace, even if its {@code getMessage} throws. Beyond {@link
   * #MAX_STACK_CHARS}, each exception in the chain loses its outer frames, so that the root cause
   * at the end remains.
   */
  public static String stackOf(Throwable failure) {
    StringWriter text = new StringWriter();
    try {
      failure.printStackTrace(new PrintWriter(text));
    } catch (RuntimeException e) {
      text.append(reasonOf(failure));
    }
    String whole = text.toString();
    String stack = whole;
    for (int frames = MAX_SHORTENED_FRAMES;
        stack.length() > MAX_STACK_CHARS && frames > 0;
        frames /= 2) {
      stack = shorten(whole, frames);
    }
    if (stack.length() <= MAX_STACK_CHARS) {
      return stack;
    }
    // There are too many causes, or messages with too many lines.
    String gap = "\n\t... text omitted\n";
    int half = (MAX_STACK_CHARS - gap.length()) / 2;
    int rootCause = Math.max(half, stack.lastIndexOf("\nCaused by: ") + 1);
    return stack.substring(0, half) + gap + truncate(stack.substring(rootCause), half);
  }

  private static String shorten(String stack, int framesPerException) {
    var shortened = new StringBuilder();
    int frames = 0;
    for (String line : stack.lines().toList()) {
      frames = line.stripLeading().startsWith("at ") ? frames + 1 : 0;
      if (frames <= framesPerException) {
        shortened.append(truncate(line, MAX_REASON_CHARS)).append('\n');
      } else if (frames == framesPerException + 1) {
        shortened.append("\t... frames omitted\n");
      }
    }
    return shortened.toString();
  }
}
