package io.millrace.client.consumer;

import java.util.List;

/**
 * Processes the records of a group or a queue in batches, for example with one database transaction
 * for each. The consumer's {@code batchSize} and {@code batchWait} determine the batches.
 *
 * <p>Each worker calls the handler concurrently. Where records are ordered by key, those of one key
 * are in order within a batch, and are never in two running batches.
 *
 * @param <R> {@link ConsumerRecord} or {@link io.millrace.client.queue.QueueRecord}
 */
@FunctionalInterface
public interface BatchHandler<R> {

  /**
   * Processes one batch. Returning has the same effect as for a handler of single records.
   *
   * @param records at least one, from any partitions. The handler may keep and change the list.
   * @throws Exception to apply the rule for its {@link FailureKind} to the batch. The handler may
   *     then get parts of it, until the bad record fails alone. The good records are thus handled
   *     again, so roll back a failed batch, or make the handler idempotent. A handler that knows
   *     which records have failed can throw a {@link
   *     io.millrace.client.errors.PartialBatchException} instead.
   */
  void handle(List<R> records) throws Exception;
}
