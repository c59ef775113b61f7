package io.millrace.broker.common;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Converts UUIDs to and from their 16-byte big-endian wire format. */
public final class Uuids {

  public static final int BYTES = 16;

  private Uuids() {}

  public static ByteString toBytes(UUID id) {
    ByteBuffer bytes = ByteBuffer.allocate(BYTES);
    bytes.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits()).flip();
    return ByteString.copyFrom(bytes);
  }

  /**
   * Decodes a UUID.
   *
   * @throws IllegalArgumentException if the length is not 16 bytes
   */
  public static UUID of(ByteString bytes) {
    if (!isUuid(bytes)) {
      throw new IllegalArgumentException("expected a 16-byte UUID, got " + bytes.size() + " bytes");
    }
    ByteBuffer buffer = bytes.asReadOnlyByteBuffer();
    return new UUID(buffer.getLong(), buffer.getLong());
  }

  /** Decodes a UUID from a request, or returns null if the length is not 16 bytes. */
  public static @Nullable UUID orNull(ByteString bytes) {
    return isUuid(bytes) ? of(bytes) : null;
  }

  public static boolean isUuid(ByteString bytes) {
    return bytes.size() == BYTES;
  }
}
