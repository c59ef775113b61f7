package io.millrace.client.admin;

import java.util.List;

/**
 * The cluster as seen by the responding broker.
 *
 * @param metadataLeader the metadata leader's broker id, or 0 if unknown
 * @param metadataIndex the last metadata log index that the responding broker has applied
 */
public record ClusterDescription(
    String clusterId,
    int metadataLeader,
    int respondingBroker,
    long metadataIndex,
    List<Broker> brokers) {

  /**
   * One broker of the cluster.
   *
   * @param incarnation identifies the broker's data directory
   * @param reachable whether the responding broker can reach it
   */
  public record Broker(int id, String host, int port, String incarnation, boolean reachable) {}
}
