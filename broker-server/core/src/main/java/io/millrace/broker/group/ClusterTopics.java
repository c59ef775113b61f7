package io.millrace.broker.group;

import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A snapshot of the cluster's topics and their partition counts.
 *
 * @param byId iterates in the order of topic names
 */
public record ClusterTopics(Map<UUID, Topic> byId) {

  public static final ClusterTopics NONE = of(List.of());

  /** A topic and its partition count. */
  public record Topic(UUID id, String name, int partitions) {}

  /** Creates a snapshot from topics that are sorted by name. */
  public static ClusterTopics of(Collection<Topic> topics) {
    Map<UUID, Topic> byId = new LinkedHashMap<>();
    topics.forEach(topic -> byId.put(topic.id(), topic));
    return new ClusterTopics(byId);
  }

  /** Returns the topic, or null. */
  @Nullable Topic get(UUID id) {
    return byId.get(id);
  }

  Collection<Topic> all() {
    return byId.values();
  }
}
