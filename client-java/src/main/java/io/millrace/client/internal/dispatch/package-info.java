/**
 * Delivers a group member's records to the application and applies the failure policy. Not part of
 * the public API.
 *
 * <p>Start with {@link HandlerSubscription} (worker threads) or {@link PollingConsumer}. Both ask
 * {@code TaskScheduler} for the next record. It keeps keys in order with {@code KeyQueues}, shares
 * workers between partitions with {@code FairQueue}, and sends records that keep failing to {@code
 * FailurePublisher}.
 */
package io.millrace.client.internal.dispatch;
