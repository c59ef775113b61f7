package io.millrace.broker.cluster.metadata;

import java.util.UUID;

/** A partition in a consumer group's assignment, ordered by topic id and partition number. */
public record PartitionKey(UUID topicId, int partition) implements Comparable<PartitionKey> {

  @Override
  public int compareTo(PartitionKey other) {
    int byTopic = topicId.compareTo(other.topicId);
    return byTopic != 0 ? byTopic : Integer.compare(partition, other.partition);
  }
}
