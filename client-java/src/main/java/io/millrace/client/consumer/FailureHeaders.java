package io.millrace.client.consumer;

import io.millrace.client.producer.StandardHeaders;
import io.millrace.common.Header;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Headers of records in retry and dead-letter topics: where a record came from and what happened to
 * it.
 *
 * @param originTopic where it was produced; with partition and offset kept through every hop
 * @param originTimestampMillis the record's own timestamp there
 * @param group whose handler failed
 * @param stage 0 = never in a retry topic, n = it is in or was last in the n-th
 * @param attempts calls of the handler so far, over all hops
 * @param kind of the last failure
 * @param reason class and message of the last failure, or why it was not handled
 * @param stack of the last failure, cut at {@link #MAX_STACK_CHARS}; null = none
 * @param firstFailureMillis since 1970
 * @param lastFailureMillis since 1970
 * @param dueMillis not to be handled before, since 1970; 0 = at once
 */
public record FailureHeaders(
    String originTopic,
    int originPartition,
    long originOffset,
    long originTimestampMillis,
    String group,
    int stage,
    int attempts,
    FailureKind kind,
    String reason,
    String stack,
    long firstFailureMillis,
    long lastFailureMillis,
    long dueMillis) {

  public static final String ORIGIN_TOPIC = "failure-origin-topic";
  public static final String ORIGIN_PARTITION = "failure-origin-partition";
  public static final String ORIGIN_OFFSET = "failure-origin-offset";
  public static final String ORIGIN_TIMESTAMP = "failure-origin-timestamp";
  public static final String GROUP = "failure-group";
  public static final String STAGE = "failure-stage";
  public static final String ATTEMPTS = "failure-attempts";
  public static final String KIND = "failure-kind";
  public static final String REASON = "failure-reason";
  public static final String STACK = "failure-stack";
  public static final String FIRST_AT = "failure-first-at";
  public static final String LAST_AT = "failure-last-at";
  public static final String DUE_AT = "failure-due-at";

  public static final int MAX_STACK_CHARS = 4_096;
  public static final int MAX_REASON_CHARS = 1_024;

  private static final Set<String> NAMES =
      Set.of(
          ORIGIN_TOPIC,
          ORIGIN_PARTITION,
          ORIGIN_OFFSET,
          ORIGIN_TIMESTAMP,
          GROUP,
          STAGE,
          ATTEMPTS,
          KIND,
          REASON,
          STACK,
          FIRST_AT,
          LAST_AT,
          DUE_AT);

  /** Null when the record is in its own topic. */
  public static FailureHeaders of(ConsumerRecord<?, ?> record) {
    List<Header> headers = record.headers();
    String topic = StandardHeaders.text(headers, ORIGIN_TOPIC);
    if (topic == null) {
      return null;
    }
    return new FailureHeaders(
        topic,
        (int) number(headers, ORIGIN_PARTITION, -1),
        number(headers, ORIGIN_OFFSET, -1),
        number(headers, ORIGIN_TIMESTAMP, record.timestampMillis()),
        StandardHeaders.text(headers, GROUP),
        (int) number(headers, STAGE, 0),
        (int) number(headers, ATTEMPTS, 0),
        kind(StandardHeaders.text(headers, KIND)),
        StandardHeaders.text(headers, REASON),
        StandardHeaders.text(headers, STACK),
        number(headers, FIRST_AT, 0),
        number(headers, LAST_AT, 0),
        number(headers, DUE_AT, 0));
  }

  /** Before this time, since 1970, the record is not to be handled; 0 = at once. */
  public static long dueAt(List<Header> headers) {
    return number(headers, DUE_AT, 0);
  }

  /**
   * False when another group's handler failed: topic {@code a.b} of group {@code c} and topic
   * {@code a} of group {@code b.c} have the same retry topics. A record that does not say whose it
   * is belongs to everybody.
   */
  public static boolean belongsTo(String group, List<Header> headers) {
    String failed = StandardHeaders.text(headers, GROUP);
    return failed == null || failed.equals(group);
  }

  private static long number(List<Header> headers, String name, long defaultValue) {
    Long number = StandardHeaders.number(headers, name);
    return number == null ? defaultValue : number;
  }

  private static FailureKind kind(String text) {
    for (FailureKind kind : FailureKind.values()) {
      if (kind.name().equals(text)) {
        return kind;
      }
    }
    return FailureKind.UNKNOWN;
  }

  /** The other headers of a record. */
  public static List<Header> without(List<Header> headers) {
    return headers.stream().filter(h -> !NAMES.contains(h.key())).toList();
  }

  /** The record's own headers with these behind them. */
  public List<Header> addTo(List<Header> headers) {
    List<Header> all = new ArrayList<>(without(headers));
    StandardHeaders.add(all, ORIGIN_TOPIC, originTopic);
    StandardHeaders.add(all, ORIGIN_PARTITION, originPartition);
    StandardHeaders.add(all, ORIGIN_OFFSET, originOffset);
    StandardHeaders.add(all, ORIGIN_TIMESTAMP, originTimestampMillis);
    StandardHeaders.add(all, GROUP, group);
    StandardHeaders.add(all, STAGE, stage);
    StandardHeaders.add(all, ATTEMPTS, attempts);
    StandardHeaders.add(all, KIND, kind);
    StandardHeaders.add(all, REASON, truncate(reason, MAX_REASON_CHARS));
    StandardHeaders.add(all, STACK, truncate(stack, MAX_STACK_CHARS));
    StandardHeaders.add(all, FIRST_AT, firstFailureMillis);
    StandardHeaders.add(all, LAST_AT, lastFailureMillis);
    StandardHeaders.add(all, DUE_AT, dueMillis);
    return all;
  }

  private static String truncate(String text, int chars) {
    return text == null || text.length() <= chars ? text : text.substring(0, chars);
  }

  /** Never throws, though the message of an exception is made by foreign code. */
  public static String reasonOf(Throwable failure) {
    String name = failure.getClass().getName();
    try {
      String message = failure.getMessage();
      return message == null ? name : name + ": " + message;
    } catch (RuntimeException e) {
      return name + ", whose message cannot be read: " + e.getClass().getName();
    }
  }

  /** Never throws; see {@link #reasonOf}. */
  public static String stackOf(Throwable failure) {
    StringWriter text = new StringWriter();
    try {
      failure.printStackTrace(new PrintWriter(text));
    } catch (RuntimeException e) {
      text.append(reasonOf(failure));
    }
    return truncate(text.toString(), MAX_STACK_CHARS);
  }
}
