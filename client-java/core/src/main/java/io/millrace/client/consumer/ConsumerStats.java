package io.millrace.client.consumer;

/**
 * A snapshot of a consumer's counters. Totals cover its lifetime. A queue's consumer has no dropped
 * or lost records, stale results or commits, and counts as dead letters the records that it has
 * rejected or failed on their last attempt.
 *
 * @param handled records processed successfully
 * @param failed failed attempts, including deserialization failures
 * @param retriedInPlace attempts that followed a failure of the same record
 * @param deadLetters records written to the dead-letter topic
 * @param dropped records discarded after their last attempt
 * @param recordsLost records deleted by retention before they were processed
 * @param staleResults records that finished after their partition was lost or repositioned
 * @param unacknowledged records currently queued or being processed
 * @param maxUnacknowledged the peak of {@code unacknowledged} without the records that wait behind
 *     a retry; never above the prefetch limit
 * @param commits successful offset commits
 * @param outages how often a call has found a dependency unavailable, when the one before had not
 */
public record ConsumerStats(
    long handled,
    long failed,
    long retriedInPlace,
    long deadLetters,
    long dropped,
    long recordsLost,
    long staleResults,
    long unacknowledged,
    long maxUnacknowledged,
    long commits,
    long outages) {}
