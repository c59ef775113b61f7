package io.millrace.common;

import java.util.Set;

/**
 * The names of the headers that describe a dead letter. Consumers write them for consumer groups,
 * and brokers for queues. The client's {@code FailureHeaders} documents and parses their values.
 */
public final class FailureHeaderNames {

  public static final String ORIGIN_TOPIC = "failure-origin-topic";
  public static final String ORIGIN_PARTITION = "failure-origin-partition";
  public static final String ORIGIN_OFFSET = "failure-origin-offset";
  public static final String ORIGIN_TIMESTAMP = "failure-origin-timestamp";
  public static final String GROUP = "failure-group";
  public static final String ATTEMPTS = "failure-attempts";
  public static final String KIND = "failure-kind";
  public static final String REASON = "failure-reason";
  public static final String STACK = "failure-stack";
  public static final String FIRST_AT = "failure-first-at";
  public static final String LAST_AT = "failure-last-at";

  /** The headers that each new dead letter replaces, and that a redrive removes. */
  public static final Set<String> ALL =
      Set.of(
          ORIGIN_TOPIC,
          ORIGIN_PARTITION,
          ORIGIN_OFFSET,
          ORIGIN_TIMESTAMP,
          GROUP,
          ATTEMPTS,
          KIND,
          REASON,
          STACK,
          FIRST_AT,
          LAST_AT,
          QueueHeaders.REDRIVE_GROUP,
          QueueHeaders.REDRIVE_SCOPE);

  /** Identifies the latest run of {@code dlq redrive} to send a record. */
  public static final String REDRIVE_RUN = "redrive-run";

  private FailureHeaderNames() {}
}
