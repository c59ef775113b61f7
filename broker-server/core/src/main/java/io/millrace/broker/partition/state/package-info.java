/**
 * The replicated state of a partition. It depends only on the log entries, never on a clock or a
 * setting, so it is identical on all replicas at the same log index.
 *
 * <p>Start at {@link io.millrace.broker.partition.state.PartitionState}. It holds the offsets, the
 * {@code ProducerTable} that deduplicates retries, and the {@code ConsumerGroupTable} with claims
 * and committed offsets. {@code ControlEntry} decodes the log entries that are not record batches.
 */
package io.millrace.broker.partition.state;
