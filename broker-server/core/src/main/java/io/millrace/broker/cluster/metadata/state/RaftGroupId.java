package io.millrace.broker.cluster.metadata.state;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Uuids;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Identifies a Raft group: either a partition or the metadata group. */
public record RaftGroupId(UUID topicId, int partition) implements Comparable<RaftGroupId> {

  /** The name of the metadata's Raft group. */
  public static final String METADATA_NAME = "meta";

  public static final RaftGroupId METADATA = new RaftGroupId(new UUID(0, 0), 0);

  /**
   * Decodes an id, or returns null if it is malformed. An empty topic id means the metadata group.
   */
  public static @Nullable RaftGroupId of(ByteString topicId, int partition) {
    if (topicId.isEmpty()) {
      return METADATA;
    }
    return Uuids.isUuid(topicId) ? new RaftGroupId(Uuids.of(topicId), partition) : null;
  }

  public boolean isMetadata() {
    return equals(METADATA);
  }

  /** Returns the name used in Raft messages and on disk. */
  public String raftGroupName() {
    return isMetadata() ? METADATA_NAME : ReplicaId.raftGroupName(topicId, partition);
  }

  public ByteString topicBytes() {
    return isMetadata() ? ByteString.EMPTY : Uuids.toBytes(topicId);
  }

  @Override
  public int compareTo(RaftGroupId other) {
    int byTopic = topicId.compareTo(other.topicId);
    return byTopic != 0 ? byTopic : Integer.compare(partition, other.partition);
  }

  @Override
  public String toString() {
    return raftGroupName();
  }
}
