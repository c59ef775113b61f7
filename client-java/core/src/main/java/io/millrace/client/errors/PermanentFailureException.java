package io.millrace.client.errors;

/**
 * Thrown by a handler for a record that can never be processed. The consumer applies its failure
 * policy without retrying.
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
