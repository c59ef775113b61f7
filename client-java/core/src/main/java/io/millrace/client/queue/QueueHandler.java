package io.millrace.client.queue;

import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;

/**
 * Processes the records of a {@link QueueSubscription}. Each worker calls it concurrently.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
@FunctionalInterface
public interface QueueHandler<K, V> {

  /**
   * Processes one record. Returning acknowledges it, unless the handler has settled it.
   *
   * @throws Exception to retry the record after the queue's backoff. A {@link
   *     PermanentFailureException} rejects it instead, and a {@link PostponedException} returns it
   *     after 5 seconds without using up an attempt. An {@link Error} other than a {@link
   *     StackOverflowError} also stops the subscription.
   */
  void handle(QueueRecord<K, V> record) throws Exception;
}
