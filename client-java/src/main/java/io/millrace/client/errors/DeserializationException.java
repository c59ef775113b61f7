package io.millrace.client.errors;

/**
 * The bytes of a key or value are not what the decoder expects. Permanent: the failure policy gets
 * the record as it is, bytes untouched.
 */
public final class DeserializationException extends PermanentFailureException {

  private static final long serialVersionUID = 1L;

  public DeserializationException(String message, Throwable cause) {
    super(message, cause);
  }
}
