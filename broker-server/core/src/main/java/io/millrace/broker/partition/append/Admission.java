package io.millrace.broker.partition.append;

/**
 * What the {@link Sequencer} has done with a request.
 *
 * @param <T> the type of the request's result
 */
sealed interface Admission<T> {

  /** The request becomes a log entry. It gets its result when that entry is applied or fails. */
  record Proposed<T>() implements Admission<T> {}

  /** The request repeats a batch that is in flight, and waits for the result of that batch. */
  record Parked<T>() implements Admission<T> {}

  /** The result is known without a log entry: an error, or the ack of a stored duplicate. */
  record Decided<T>(T result) implements Admission<T> {}
}
