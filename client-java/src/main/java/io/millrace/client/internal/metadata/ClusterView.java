package io.millrace.client.internal.metadata;

import io.millrace.client.internal.network.BrokerAddress;
import java.util.Map;

/**
 * What the client knows of brokers and topics. Immutable.
 *
 * @param index of the metadata log that it shows at least
 * @param topics by name; only those that were asked for
 * @param coordinator broker that leads the metadata group, and with it coordinates all groups; 0 =
 *     none known
 */
public record ClusterView(
    long index,
    Map<Integer, BrokerAddress> brokers,
    Map<String, TopicView> topics,
    int coordinator) {

  static final ClusterView EMPTY = new ClusterView(0, Map.of(), Map.of(), 0);

  /** Null when not known. */
  public TopicView topic(String name) {
    return topics.get(name);
  }

  /** Null when not known. */
  public BrokerAddress broker(int id) {
    return brokers.get(id);
  }
}
