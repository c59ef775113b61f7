package io.millrace.client.errors;

/**
 * Thrown by a handler: this record can never be handled. It is not tried again; the failure policy
 * says what becomes of it.
 */
public class PermanentFailureException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public PermanentFailureException(String message) {
    super(message);
  }

  public PermanentFailureException(String message, Throwable cause) {
    super(message, cause);
  }
}
