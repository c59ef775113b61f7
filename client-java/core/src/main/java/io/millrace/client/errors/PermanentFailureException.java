package io.millrace.client.errors;

import org.jspecify.annotations.Nullable;

/**
 * Thrown by a handler for a record that can never be processed. The consumer applies its failure
 * policy without retrying.
 */
public class PermanentFailureException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public PermanentFailureException(@Nullable String message) {
    super(message);
  }

  public PermanentFailureException(@Nullable String message, @Nullable Throwable cause) {
    super(message, cause);
  }
}
