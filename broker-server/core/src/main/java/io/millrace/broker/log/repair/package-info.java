/**
 * File operations on a corrupt log that is not open. Replaced segments are quarantined, not
 * deleted. The {@code replica.repair} package chooses the strategy and talks to other brokers.
 *
 * <p>Start with {@link io.millrace.broker.log.repair.SegmentRepair}, which restores a segment with
 * entries from another replica. {@code LogSalvage} instead shortens the log to its intact prefix.
 * {@code CorruptLog} serves the readable entries to other replicas in the meantime.
 */
package io.millrace.broker.log.repair;
