/**
 * Sends one request to one broker address and reports the response or the failure. This layer
 * reconnects, but never retries a request. All I/O runs on a single Netty event loop.
 *
 * <p>Start with {@code Connections.send}, then read {@code BrokerConnection}. {@code
 * PendingRequest.maybeSent} decides whether a failed request has an unknown outcome.
 */
package io.millrace.client.internal.network;
