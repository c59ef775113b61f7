package io.millrace.client.queue;

import io.millrace.client.consumer.FailureKind;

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
   * @throws Exception to apply the rule for its {@link FailureKind}. An {@link Error} other than a
   *     {@link StackOverflowError} also stops the subscription.
   */
  void handle(QueueRecord<K, V> record) throws Exception;
}
