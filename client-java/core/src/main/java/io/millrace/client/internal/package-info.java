/**
 * The client's implementation, which is not part of the public API.
 *
 * <p>Start with {@link io.millrace.client.internal.ClientContext}. It joins the shared layers
 * ({@code util}, {@code network} and {@code metadata}) on which the producer, fetcher, consumer and
 * admin packages are built.
 */
package io.millrace.client.internal;
