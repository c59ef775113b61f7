/**
 * Decides when a fetch responds, and with how much. Which records it may see is decided by {@link
 * io.millrace.broker.partition.read.PartitionReader}.
 *
 * <p>Start at {@code PendingFetch}, which is one long poll of the {@code FetchCoordinator}. It
 * makes a {@code FetchAttempt} whenever it is woken, and {@code FetchCredit} limits what is sent.
 */
package io.millrace.broker.fetch;
