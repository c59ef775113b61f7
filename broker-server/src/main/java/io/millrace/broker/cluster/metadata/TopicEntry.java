package io.millrace.broker.cluster.metadata;

import io.millrace.protocol.message.TopicSettings;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * A topic with its settings and replica assignments.
 *
 * @param createdIndex metadata index at which it was created
 */
public record TopicEntry(
    String name,
    UUID id,
    TopicSettings settings,
    List<PartitionEntry> partitions,
    long createdIndex) {

  public TopicEntry {
    partitions = List.copyOf(partitions);
  }

  /** Returns the partition, or null. */
  public PartitionEntry partition(int number) {
    return number >= 0 && number < partitions.size() ? partitions.get(number) : null;
  }

  TopicEntry with(TopicSettings changed) {
    return new TopicEntry(name, id, changed, partitions, createdIndex);
  }

  TopicEntry with(int number, PartitionEntry changed) {
    List<PartitionEntry> copy = new ArrayList<>(partitions);
    copy.set(number, changed);
    return new TopicEntry(name, id, settings, copy, createdIndex);
  }
}
