/**
 * Fetches records for readers and consumers and enforces their prefetch limits.
 *
 * <p>Start at {@link io.millrace.client.internal.fetch.Fetcher}, the facade. Each assigned
 * partition has a {@code Cursor} with its position and buffered batches. Records pass two stages:
 *
 * <ol>
 *   <li>In the background, {@code FetchPlanner} decides which requests to send, {@code FetchSender}
 *       sends them and {@code FetchResponseHandler} buffers the batches.
 *   <li>On the application's thread, {@code FetchCollector} decodes and delivers them, within the
 *       {@code DecodeBudget}.
 * </ol>
 *
 * <p>Both stages ask {@code FairCredit} how many records each partition may have.
 */
package io.millrace.client.internal.fetch;
