package io.millrace.client.consumer;

/**
 * What a consumer has done since it was made.
 *
 * @param handled calls of the handler that returned; of poll, records that count as processed
 * @param failed calls of the handler that threw; in poll style of {@link Consumer#fail}
 * @param retriedInPlace calls, or returns by poll, that followed a failure of the same record
 * @param toRetryTopics records whose copy in a retry topic has a receipt
 * @param deadLetters records whose copy in the dead-letter topic has a receipt
 * @param dropped records given up after their last try
 * @param recordsLost records that retention took before they were processed
 * @param staleResults handled though the partition had been taken away meanwhile; they come again
 * @param unacknowledged records handed over and not processed now, queued ones included
 * @param maxUnacknowledged the largest such number so far, never above the prefetch
 * @param commits stored
 * @param circuitOpened how often the circuit breaker has opened
 */
public record ConsumerStats(
    long handled,
    long failed,
    long retriedInPlace,
    long toRetryTopics,
    long deadLetters,
    long dropped,
    long recordsLost,
    long staleResults,
    long unacknowledged,
    long maxUnacknowledged,
    long commits,
    long circuitOpened) {}
