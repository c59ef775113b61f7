package io.millrace.client.errors;

/** Thrown by a handler: the same record may be handled with success a little later. */
public class RetryableFailureException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public RetryableFailureException(String message) {
    super(message);
  }

  public RetryableFailureException(String message, Throwable cause) {
    super(message, cause);
  }
}
