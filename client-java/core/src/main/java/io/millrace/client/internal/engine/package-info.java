/**
 * The one engine that takes the records of groups and queues to their outcomes. Not part of the
 * public API.
 *
 * <pre>
 * Workers          threads, the handler timeout and the close
 *   Attempt        the calls for one record or batch: probe and split
 *     Engine       the rule for each kind of failure, with a CircuitBreaker and a RetryBudget
 *       RecordSource    a group or a queue, which supplies records and stores their outcomes
 * </pre>
 *
 * <p>Start with {@link Engine}. A polling consumer uses it without the two upper layers. Only
 * {@link Workers} has threads, so tests run the other layers with a manual clock.
 */
package io.millrace.client.internal.engine;
