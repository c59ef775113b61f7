package io.millrace.client.consumer;

import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.RetryableFailureException;

/** What a handler's failure says about trying the same record again. */
public enum FailureKind {
  /** Another try may succeed: something that the handler needs is not there at the moment. */
  RETRYABLE,
  /** No try will succeed: the record itself cannot be handled. */
  PERMANENT,
  /** Nobody can say; it is tried again, but in place not as often as a retryable one. */
  UNKNOWN,
  /**
   * No failure: the record was not handled, and comes again after the longest wait of {@link
   * RetryInPlace}, as often as it takes. When its partition is given back meanwhile it comes to the
   * next owner. In mode AT_MOST_ONCE nothing can come again, and it counts as failed.
   */
  POSTPONED;

  /**
   * The usual answer: what the handler said by throwing {@link RetryableFailureException}, {@link
   * PermanentFailureException} or {@link PostponedException}, as the exception itself or as a cause
   * of it; else UNKNOWN.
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
