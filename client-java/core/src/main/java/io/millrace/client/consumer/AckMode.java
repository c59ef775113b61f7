package io.millrace.client.consumer;

/** Determines when a record counts as processed, and therefore the delivery guarantee. */
public enum AckMode {
  /**
   * The record is committed before it is delivered. It is never redelivered or retried, so a crash
   * can leave it unprocessed.
   */
  AT_MOST_ONCE,
  /**
   * The record is acknowledged when the handler returns or the next poll starts. It is redelivered
   * if the application crashes before the next commit.
   */
  AT_LEAST_ONCE,
  /** The application acknowledges each record with {@link GroupMember#ack}. */
  MANUAL
}
