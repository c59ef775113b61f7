package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.common.Uuids;
import io.millrace.protocol.message.OffsetFetchPartition;
import java.util.UUID;

/** Identifies a partition. Keys are ordered by topic id and partition number. */
public record PartitionKey(UUID topicId, int partition) implements Comparable<PartitionKey> {

  public OffsetFetchPartition toWire() {
    return OffsetFetchPartition.newBuilder()
        .setTopicId(Uuids.toBytes(topicId))
        .setPartition(partition)
        .build();
  }

  @Override
  public int compareTo(PartitionKey other) {
    int byTopic = topicId.compareTo(other.topicId);
    return byTopic != 0 ? byTopic : Integer.compare(partition, other.partition);
  }
}
