/**
 * Authentication and encryption between brokers.
 *
 * <p>Start with {@link io.millrace.broker.security.PeerTranscript}, which defines how two brokers
 * prove that they share the {@link io.millrace.broker.security.ClusterSecret}. {@link
 * io.millrace.broker.security.PeerTls} adds optional mutual TLS. {@link
 * io.millrace.broker.security.PeerSecurity} loads both from the configuration.
 */
package io.millrace.broker.security;
