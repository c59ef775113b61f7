package io.millrace.client.errors;

/**
 * Thrown by a handler, or given to {@code Consumer.fail}: the record is neither processed nor
 * failed. It comes again later, here or at whoever has its partition then, and its key waits for
 * it.
 */
public class PostponedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public PostponedException(String message) {
    super(message);
  }
}
