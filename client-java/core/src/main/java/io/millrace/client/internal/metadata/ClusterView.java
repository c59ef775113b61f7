package io.millrace.client.internal.metadata;

import io.millrace.client.internal.network.BrokerAddress;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * An immutable snapshot of the client's metadata.
 *
 * @param index the highest metadata log index that the client has seen
 * @param topics the topics in use, by name
 * @param coordinator the id of the metadata leader, which coordinates all consumer groups, or 0
 */
public record ClusterView(
    long index,
    Map<Integer, BrokerAddress> brokers,
    Map<String, TopicView> topics,
    int coordinator) {

  static final ClusterView EMPTY = new ClusterView(0, Map.of(), Map.of(), 0);

  /** Returns the topic, or null if it is unknown. */
  public @Nullable TopicView topic(String name) {
    return topics.get(name);
  }

  /** Returns the broker's address, or null if it is unknown. */
  public @Nullable BrokerAddress broker(int id) {
    return brokers.get(id);
  }
}
