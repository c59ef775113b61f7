package io.millrace.broker.net;

import io.millrace.broker.common.Platform;
import io.millrace.broker.config.BrokerConfig;

/** The settings of the network layer. See {@code docs/inside/network.md}. */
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

  private static final int MIN_OUT_BYTES = 16 << 20;
  private static final int OUT_BYTES_PER_CONNECTION = 4 << 20;
  private static final int REQUESTS_PER_CONNECTION = 256;
  private static final int STALL_MILLIS = 30_000;

  public static NetworkConfig from(BrokerConfig config) {
    return new NetworkConfig(
        Math.min(16, Math.max(2, Platform.current().processors())),
        config.get(BrokerConfig.NETWORK_PEER_THREADS),
        config.get(BrokerConfig.MAX_FRAME_BYTES),
        config.maxPeerFrameBytes(),
        config.get(BrokerConfig.MAX_CONNECTIONS),
        config.get(BrokerConfig.NETWORK_IN_BYTES),
        config.heapShare(8, MIN_OUT_BYTES),
        OUT_BYTES_PER_CONNECTION,
        REQUESTS_PER_CONNECTION,
        config.get(BrokerConfig.HANDSHAKE_TIMEOUT_MILLIS),
        STALL_MILLIS,
        config.get(BrokerConfig.AUTH_MAX_PENDING_CONNECTIONS),
        config.get(BrokerConfig.NETWORK_REQUEST_BYTES));
  }
}
