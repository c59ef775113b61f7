package io.millrace.client.errors;

/**
 * Thrown by a handler to have the record redelivered later without counting a failure. Later
 * records with the same key wait for it. A batch is postponed as a whole, unless this is a cause in
 * a {@link PartialBatchException}.
 */
public class PostponedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public PostponedException(String message) {
    super(message);
  }
}
