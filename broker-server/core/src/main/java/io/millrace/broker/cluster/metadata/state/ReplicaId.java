package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.message.ReplicaKey;
import io.millrace.broker.common.Uuids;
import java.util.Comparator;
import java.util.UUID;

/** Identifies a replica on this broker. See {@link ReplicaEntry} for {@code generation}. */
public record ReplicaId(UUID topicId, int partition, int generation)
    implements Comparable<ReplicaId> {

  private static final Comparator<ReplicaId> ORDER =
      Comparator.comparing(ReplicaId::topicId)
          .thenComparingInt(ReplicaId::partition)
          .thenComparingInt(ReplicaId::generation);

  public RaftGroupId raftGroup() {
    return new RaftGroupId(topicId, partition);
  }

  /** Returns the name of the partition's Raft group. */
  public String raftGroupName() {
    return raftGroupName(topicId, partition);
  }

  public static String raftGroupName(UUID topicId, int partition) {
    return "t-" + topicId + "-" + partition;
  }

  /** Returns the name of the directory that belongs to a {@link #raftGroupName}. */
  public static String directoryName(String raftGroupName) {
    return raftGroupName.substring("t-".length());
  }

  public ReplicaKey toKey() {
    return ReplicaKey.newBuilder()
        .setTopicId(Uuids.toBytes(topicId))
        .setPartition(partition)
        .setGeneration(generation)
        .build();
  }

  public static ReplicaId of(ReplicaKey key) {
    return new ReplicaId(Uuids.of(key.getTopicId()), key.getPartition(), key.getGeneration());
  }

  @Override
  public int compareTo(ReplicaId other) {
    return ORDER.compare(this, other);
  }

  @Override
  public String toString() {
    return raftGroupName() + (generation == 0 ? "" : "#" + generation);
  }
}
