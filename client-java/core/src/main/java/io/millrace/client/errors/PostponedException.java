package io.millrace.client.errors;

/**
 * Thrown by a handler to have the record redelivered later without counting a failure. Later
 * records with the same key wait for it.
 */
public class PostponedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public PostponedException(String message) {
    super(message);
  }
}
