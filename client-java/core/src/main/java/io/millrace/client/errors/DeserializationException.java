package io.millrace.client.errors;

/**
 * A serde could not decode a key or value. The failure is permanent, and the consumer's failure
 * policy receives the record's original bytes.
 */
public final class DeserializationException extends PermanentFailureException {

  private static final long serialVersionUID = 1L;

  public DeserializationException(String message, Throwable cause) {
    super(message, cause);
  }
}
