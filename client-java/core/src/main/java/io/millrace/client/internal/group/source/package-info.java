/**
 * Delivers a group member's records to the application and applies the failure policy. Not part of
 * the public API.
 *
 * <p>Start with {@link HandlerSubscription} (worker threads) or {@link PollingConsumer}. Both take
 * their records from {@code GroupSource}. It keeps keys in order with {@code KeyQueues} and shares
 * workers between partitions with {@code FairQueue}. Records that keep failing go to {@code
 * FinalActions}, and the results of a transactional handler to the {@code Committer}.
 */
package io.millrace.client.internal.group.source;
