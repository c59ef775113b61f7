package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.UUID;

/** A partition of a topic, in the order in which assignments list them. */
public record GroupPartition(UUID topicId, int partition) implements Comparable<GroupPartition> {

  private static final int UUID_BYTES = 16;

  @Override
  public int compareTo(GroupPartition other) {
    int byTopic = topicId.compareTo(other.topicId);
    return byTopic != 0 ? byTopic : Integer.compare(partition, other.partition);
  }

  /** Null when the bytes are no topic id. */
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
