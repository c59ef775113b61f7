package io.millrace.broker.net;

import io.millrace.broker.config.BrokerConfig;

/** The settings of the network layer. {@link BrokerConfig} documents and validates each one. */
public record NetworkConfig(
    int clientThreads,
    int peerThreads,
    int maxFrameBytes,
    int maxPeerFrameBytes,
    int maxConnections,
    long inBytes,
    long outBytes,
    int outBytesPerConnection,
    int requestsPerConnection,
    int handshakeMillis,
    int stallMillis,
    int maxPendingConnections,
    long requestBytes) {

  /** The maximum frame size before the handshake completes. */
  static final int HANDSHAKE_FRAME_BYTES = 4 * 1024;

  public static NetworkConfig from(BrokerConfig config) {
    return new NetworkConfig(
        config.get(BrokerConfig.NETWORK_CLIENT_THREADS),
        config.get(BrokerConfig.NETWORK_PEER_THREADS),
        config.get(BrokerConfig.MAX_FRAME_BYTES),
        config.maxPeerFrameBytes(),
        config.get(BrokerConfig.MAX_CONNECTIONS),
        config.get(BrokerConfig.NETWORK_IN_BYTES),
        config.get(BrokerConfig.NETWORK_OUT_BYTES),
        config.get(BrokerConfig.CONNECTION_OUT_BYTES),
        config.get(BrokerConfig.CONNECTION_REQUESTS),
        config.get(BrokerConfig.HANDSHAKE_TIMEOUT_MILLIS),
        config.get(BrokerConfig.STALL_TIMEOUT_MILLIS),
        config.get(BrokerConfig.AUTH_MAX_PENDING_CONNECTIONS),
        config.get(BrokerConfig.NETWORK_REQUEST_BYTES));
  }
}
