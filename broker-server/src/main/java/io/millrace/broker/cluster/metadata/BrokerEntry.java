package io.millrace.broker.cluster.metadata;

import java.util.UUID;

/**
 * A registered broker.
 *
 * @param incarnation id of its data directory, which changes when the disk is replaced
 * @param maxFeatureLevel highest feature level that its software supports
 * @param draining whether it is being decommissioned
 */
public record BrokerEntry(
    int id,
    UUID incarnation,
    String host,
    int port,
    String version,
    int maxFeatureLevel,
    boolean draining) {

  public BrokerEntry(
      int id, UUID incarnation, String host, int port, String version, int maxFeatureLevel) {
    this(id, incarnation, host, port, version, maxFeatureLevel, false);
  }

  BrokerEntry draining(boolean drains) {
    return new BrokerEntry(id, incarnation, host, port, version, maxFeatureLevel, drains);
  }
}
