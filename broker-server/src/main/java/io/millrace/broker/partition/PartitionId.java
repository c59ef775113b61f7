package io.millrace.broker.partition;

import com.google.protobuf.ByteString;
import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;
import java.util.UUID;

/** Identifies a partition by topic id and number. It is printed by name, as {@code orders-2}. */
public record PartitionId(UUID topicId, int partition, String topicName) {

  private static final int UUID_BYTES = 16;

  public ByteString topicIdBytes() {
    return toBytes(topicId);
  }

  /** Creates an error whose message starts with the name of this partition. */
  PartitionError error(ErrorCode code, String format, Object... args) {
    return new PartitionError(code, this + ": " + format.formatted(args));
  }

  /** Encodes a topic id as 16 bytes, big-endian. */
  public static ByteString toBytes(UUID topicId) {
    ByteBuffer bytes = ByteBuffer.allocate(UUID_BYTES);
    bytes.putLong(topicId.getMostSignificantBits()).putLong(topicId.getLeastSignificantBits());
    return ByteString.copyFrom(bytes.flip());
  }

  /** Decodes a topic id, or returns null if it is not 16 bytes long. */
  public static UUID fromBytes(ByteString bytes) {
    if (bytes.size() != UUID_BYTES) {
      return null;
    }
    ByteBuffer buffer = bytes.asReadOnlyByteBuffer();
    return new UUID(buffer.getLong(), buffer.getLong());
  }

  @Override
  public String toString() {
    return topicName + "-" + partition;
  }
}
