package io.millrace.client.errors;

import org.jspecify.annotations.Nullable;

/** Thrown by a handler after a temporary failure. The consumer retries the record. */
public class RetryableFailureException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public RetryableFailureException(@Nullable String message) {
    super(message);
  }

  public RetryableFailureException(@Nullable String message, @Nullable Throwable cause) {
    super(message, cause);
  }
}
