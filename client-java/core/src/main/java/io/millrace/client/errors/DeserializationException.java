package io.millrace.client.errors;

import org.jspecify.annotations.Nullable;

/**
 * A serde could not decode a key or value. The failure is permanent, and the consumer's failure
 * policy receives the record's original bytes.
 */
public final class DeserializationException extends PermanentFailureException {

  private static final long serialVersionUID = 1L;

  public DeserializationException(@Nullable String message, @Nullable Throwable cause) {
    super(message, cause);
  }
}
