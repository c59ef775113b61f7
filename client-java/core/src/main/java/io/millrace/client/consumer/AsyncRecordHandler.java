package io.millrace.client.consumer;

import java.util.concurrent.CompletionStage;

/**
 * Processes the records of a {@link Subscription} without holding a thread for each.
 *
 * <p>A record occupies one of the {@linkplain ConsumerConfig.Builder#workers workers} until its
 * stage completes. Until then, the next record with its key waits, and so do a rebalance and a
 * close. The subscription's only handler thread makes all calls, so they must not block unless
 * there is an {@linkplain ConsumerConfig.Builder#executor executor}.
 *
 * <p>Where a {@link RecordHandler} would be interrupted, the stage is cancelled. That frees the
 * worker, even if the work behind the stage ignores it. Return a new stage from every call.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
@FunctionalInterface
public interface AsyncRecordHandler<K, V> {

  /**
   * Starts processing one record.
   *
   * @return a stage that may complete on any thread. Success acknowledges the record, except in
   *     {@link AckMode#MANUAL}. A failure has the same effect as throwing its cause.
   * @throws Exception as for {@link RecordHandler#handle}
   */
  CompletionStage<?> handle(ConsumerRecord<K, V> record) throws Exception;
}
