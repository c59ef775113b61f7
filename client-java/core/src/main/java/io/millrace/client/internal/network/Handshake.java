package io.millrace.client.internal.network;

import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.RequestContext;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The HELLO exchange that opens every connection. It checks the protocol version and pins the
 * client to the expected cluster, or else to that of the first broker that responds. Used only on
 * the event loop.
 */
final class Handshake {

  private static final Logger LOG = LoggerFactory.getLogger(Handshake.class);

  private static final String CLIENT_NAME = "millrace-java 0.1";
  private static final int VERSION = 1;

  private String clusterId = "";
  private volatile boolean loginsAreOff;

  HelloRequest request(ClientSettings config, BrokerAddress address) {
    return HelloRequest.newBuilder()
        .setContext(
            RequestContext.newBuilder()
                .setClientId(config.clientId())
                .setDeadlineMillis(config.connectTimeoutMillis()))
        .setClientName(CLIENT_NAME)
        .setDialedHost(address.host())
        .setDialedPort(address.port())
        .setMinVersion(VERSION)
        .setMaxVersion(VERSION)
        .setClusterId(clusterId.isEmpty() ? config.clusterId() : clusterId)
        .setClusterInstance(config.clusterInstance())
        .build();
  }

  /** Notes a broker that asks for no login, and warns once if the client has a password. */
  void acceptedWithoutLogin(ClientSettings config, BrokerAddress address) {
    if (!loginsAreOff && config.credentialsOrNull() != null) {
      LOG.warn(
          "The broker at {} has auth.enabled=false. It has not checked this client's password, and gives everybody full access",
          address);
    }
    loginsAreOff = true;
  }

  /** Returns whether a broker has asked for no login. Thread-safe. */
  boolean loginsAreOff() {
    return loginsAreOff;
  }

  /** Returns why the broker cannot be used, or null if it can. */
  @Nullable String verify(HelloResponse hello) {
    if (hello.getMinVersion() > VERSION || hello.getMaxVersion() < VERSION) {
      return "the broker supports protocol versions %s to %s, not %s; use matching releases"
          .formatted(hello.getMinVersion(), hello.getMaxVersion(), VERSION);
    }
    if (clusterId.isEmpty()) {
      clusterId = hello.getClusterId();
    }
    if (!hello.getClusterId().isEmpty() && !hello.getClusterId().equals(clusterId)) {
      return "the broker belongs to cluster %s, not %s; correct the address"
          .formatted(hello.getClusterId(), clusterId);
    }
    return null;
  }
}
