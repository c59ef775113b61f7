/**
 * One replica of a partition: appending, acknowledging, reading and committing offsets.
 *
 * <p>Start at {@link io.millrace.broker.partition.Partition}, the Raft state machine and the entry
 * point for all operations. They take plain Java types; listeners translate their wire protocol.
 *
 * <ul>
 *   <li><b>Produce:</b> {@code append.Sequencer} validates, deduplicates and proposes batches. Its
 *       method {@code acknowledge} sends the ack once Raft has committed the batch.
 *   <li><b>Read:</b> {@code read.PartitionReader} returns the records that a consumer may see.
 *   <li><b>Consumer groups:</b> {@code offsets.GroupOffsetManager} replicates claims and offset
 *       commits.
 *   <li><b>Retention:</b> {@code RetentionPolicy} chooses the log start offset.
 * </ul>
 */
package io.millrace.broker.partition;
