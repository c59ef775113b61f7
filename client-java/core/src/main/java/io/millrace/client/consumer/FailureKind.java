package io.millrace.client.consumer;

import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.RetryableFailureException;

/** Tells the {@link FailurePolicy} whether retrying a record can help. */
public enum FailureKind {
  /** A temporary failure, such as an unavailable dependency. */
  RETRYABLE,
  /** The record can never be processed and is not retried. */
  PERMANENT,
  /** An unclassified failure. By default it gets fewer attempts than a retryable one. */
  UNKNOWN,
  /**
   * The application has deferred the record. It is redelivered after the maximum backoff, without
   * using up an attempt. {@link AckMode#AT_MOST_ONCE} cannot redeliver and treats this as a
   * permanent failure.
   */
  POSTPONED;

  /**
   * The default classifier. Searches the exception and its causes for a {@link
   * RetryableFailureException}, {@link PermanentFailureException} or {@link PostponedException},
   * and otherwise returns {@link #UNKNOWN}.
   */
  public static FailureKind of(Throwable failure) {
    int depth = 0;
    for (Throwable t = failure; t != null && depth < 16; t = t.getCause(), depth++) {
      if (t instanceof PermanentFailureException) {
        return PERMANENT;
      }
      if (t instanceof RetryableFailureException) {
        return RETRYABLE;
      }
      if (t instanceof PostponedException) {
        return POSTPONED;
      }
    }
    return UNKNOWN;
  }
}
