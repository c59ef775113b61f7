package io.millrace.broker.credentials;

import org.jspecify.annotations.Nullable;

/**
 * The credentials with which brokers authenticate each other.
 *
 * @param secret the cluster secret, or null to disable peer connections
 * @param tls the TLS configuration, or null for plaintext
 */
public record PeerCredentials(@Nullable ClusterSecret secret, @Nullable PeerTls tls) {

  public boolean requiresTls() {
    return tls != null;
  }
}
