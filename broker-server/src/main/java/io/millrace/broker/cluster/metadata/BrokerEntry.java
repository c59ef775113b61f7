package io.millrace.broker.cluster.metadata;

import java.util.UUID;

/**
 * A registered broker.
 *
 * @param incarnation of its data directory; another one is another life of the broker, which has
 *     nothing of what the first one had
 * @param maxFeatureLevel highest feature level whose log entries its software understands
 * @param draining it gets no new replicas, and those that it has move away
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
