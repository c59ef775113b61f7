package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.UUID;

/** A partition in a consumer group's assignment, ordered by topic id and partition number. */
public record GroupPartition(UUID topicId, int partition) implements Comparable<GroupPartition> {

  private static final int UUID_BYTES = 16;

  @Override
  public int compareTo(GroupPartition other) {
    int byTopic = topicId.compareTo(other.topicId);
    return byTopic != 0 ? byTopic : Integer.compare(partition, other.partition);
  }

  /** Parses a topic id, or returns null if the length is wrong. */
  public static UUID topicId(ByteString bytes) {
    if (bytes.size() != UUID_BYTES) {
      return null;
    }
    ByteBuffer buffer = bytes.asReadOnlyByteBuffer();
    return new UUID(buffer.getLong(), buffer.getLong());
  }

  public static ByteString bytes(UUID topicId) {
    ByteBuffer bytes = ByteBuffer.allocate(UUID_BYTES);
    bytes.putLong(topicId.getMostSignificantBits()).putLong(topicId.getLeastSignificantBits());
    return ByteString.copyFrom(bytes.flip());
  }
}
