package io.millrace.client.consumer;

/**
 * Processes the records of a {@link Subscription}.
 *
 * <p>With more than one worker, the handler is called concurrently as far as the {@link Ordering}
 * allows. Heartbeats are sent independently, so a slow handler does not cause a rebalance.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
@FunctionalInterface
public interface RecordHandler<K, V> {

  /**
   * Processes one record. Returning acknowledges it, except in {@link AckMode#MANUAL}.
   *
   * @throws Exception to pass the record to the {@link FailurePolicy}. An {@link Error} other than
   *     a {@link StackOverflowError} stops the subscription instead, without acknowledging the
   *     record.
   */
  void handle(ConsumerRecord<K, V> record) throws Exception;
}
