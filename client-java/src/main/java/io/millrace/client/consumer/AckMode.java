package io.millrace.client.consumer;

/** When a record counts as processed by its group. */
public enum AckMode {
  /**
   * Before it is handed over, and stored as such: it never comes again, and is lost to the group
   * when the application dies with it. Failures are not retried.
   */
  AT_MOST_ONCE,
  /**
   * After it was handled: the handler returned, or the next poll began. It comes again when the
   * application dies in between.
   */
  AT_LEAST_ONCE,
  /** When the application calls {@link Consumer#ack}. */
  MANUAL
}
