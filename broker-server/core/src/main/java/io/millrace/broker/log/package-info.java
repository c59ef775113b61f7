/**
 * The append-only log of one replica. It is both the Raft log and the partition log: each Raft
 * entry is one batch in Kafka's v2 format, written once. The package does not depend on Raft; it
 * only requires consecutive indexes and non-decreasing terms.
 *
 * <p>Start with {@link io.millrace.broker.log.PartitionLog}, which delegates to:
 *
 * <ul>
 *   <li>{@code LogAppender} to write batches and roll segments;
 *   <li>{@code LogSyncer} to fsync and advance the recovery point;
 *   <li>{@code LogReader} and {@code SliceBuilder} to read from an immutable {@code LogView};
 *   <li>{@code LogTruncator} to remove entries that conflict with a new leader;
 *   <li>{@code LogPrefix} to delete old segments;
 *   <li>{@code LogRecovery} to open the log and truncate a torn tail after a crash.
 * </ul>
 *
 * <p>The file formats are in {@code segment}. A first reading can skip {@code compacted}, {@code
 * inspect} and {@code repair}.
 */
package io.millrace.broker.log;
