package io.millrace.client.consumer;

/**
 * A snapshot of a group member's counters. Totals cover the member's lifetime.
 *
 * @param handled records processed successfully
 * @param failed failed attempts, including deserialization failures
 * @param retriedInPlace attempts that followed a failure of the same record
 * @param deadLetters records written to the dead-letter topic
 * @param dropped records discarded after their last attempt
 * @param recordsLost records deleted by retention before they were processed
 * @param staleResults records that finished after their partition was lost or repositioned
 * @param unacknowledged records currently queued or being processed
 * @param maxUnacknowledged the peak of {@code unacknowledged}; never above the prefetch limit
 * @param commits successful offset commits
 * @param circuitOpened the number of times the circuit breaker has opened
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
    long circuitOpened) {}
