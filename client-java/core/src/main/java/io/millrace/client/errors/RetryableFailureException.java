package io.millrace.client.errors;

/** Thrown by a handler after a temporary failure. The consumer retries the record. */
public class RetryableFailureException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public RetryableFailureException(String message) {
    super(message);
  }

  public RetryableFailureException(String message, Throwable cause) {
    super(message, cause);
  }
}
