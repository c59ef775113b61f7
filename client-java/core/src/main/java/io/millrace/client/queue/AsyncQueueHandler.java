package io.millrace.client.queue;

import java.util.concurrent.CompletionStage;

/**
 * Processes the records of a {@link QueueSubscription} without holding a thread for each.
 *
 * <p>A record occupies one of the {@linkplain QueueConsumerConfig.Builder#workers workers} until
 * its stage completes, and its lease is extended meanwhile. The subscription's only thread makes
 * all calls, so they must not block unless there is an {@linkplain
 * QueueConsumerConfig.Builder#executor executor}.
 *
 * <p>Where a {@link QueueHandler} would be interrupted, the stage is cancelled. That frees the
 * worker, even if the work behind the stage ignores it. Return a new stage from every call.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
@FunctionalInterface
public interface AsyncQueueHandler<K, V> {

  /**
   * Starts processing one record.
   *
   * @return a stage that may complete on any thread. Success acknowledges the record, unless the
   *     handler has settled it. A failure has the same effect as throwing its cause.
   * @throws Exception as for {@link QueueHandler#handle}
   */
  CompletionStage<?> handle(QueueRecord<K, V> record) throws Exception;
}
