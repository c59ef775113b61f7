/**
 * The idempotent producer. A record passes through these classes in order:
 *
 * <ol>
 *   <li>{@code ProducerImpl} serializes it on the caller's thread.
 *   <li>{@code RecordAppender} chooses its {@code PartitionQueue} and copies it into a {@code
 *       ProducerBatch}.
 *   <li>On the {@code Sender} thread, {@code BatchScheduler} takes the next batch from {@code
 *       SequenceState}, and {@code ProduceRequests} sends it to the leader.
 *   <li>{@code BatchOutcomes} acknowledges, retries or fails the batch.
 * </ol>
 *
 * <p>Start with {@code SequenceState}, which explains why retries neither duplicate nor reorder
 * records.
 */
package io.millrace.client.internal.produce;
