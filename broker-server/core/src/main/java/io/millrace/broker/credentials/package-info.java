/**
 * Authentication between brokers, and TLS for brokers and clients.
 *
 * <p>Start with {@link io.millrace.broker.credentials.PeerTranscript}, which defines how two
 * brokers prove that they share the {@link io.millrace.broker.credentials.ClusterSecret}. {@link
 * io.millrace.broker.credentials.PeerTls} adds optional mutual TLS. {@link
 * io.millrace.broker.credentials.PeerCredentials} loads both from the configuration.
 *
 * <p>{@link io.millrace.broker.credentials.ServerTls} holds the certificate that all listeners
 * present to clients. Users and ACLs are in the {@code auth} package.
 */
package io.millrace.broker.credentials;
