package io.millrace.broker.raft.storage;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.protocol.batch.Crc32c;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The framing of protobuf messages in checkpoint and hard state files.
 *
 * <pre>
 * offset size
 * 0      4    payload length, never 0
 * 4      4    CRC-32C of the payload
 * 8      n    payload
 * </pre>
 */
final class ChecksummedRecord {

  static final int HEADER_BYTES = 8;

  private ChecksummedRecord() {}

  static int sizeOf(Message message) {
    return HEADER_BYTES + message.getSerializedSize();
  }

  static void put(ByteBuffer target, Message message) {
    byte[] payload = message.toByteArray();
    target.putInt(payload.length).putInt(Crc32c.of(ByteBuffer.wrap(payload))).put(payload);
  }

  /** Reads the next record. If it is invalid, returns null and leaves the position unchanged. */
  static <M extends Message> @Nullable M read(ByteBuffer source, Parser<M> parser) {
    int start = source.position();
    int length = source.remaining() < HEADER_BYTES ? 0 : source.getInt(start);
    if (length <= 0 || length > source.remaining() - HEADER_BYTES) {
      return null;
    }
    ByteBuffer payload = source.slice(start + HEADER_BYTES, length);
    if (Crc32c.of(payload) != source.getInt(start + Integer.BYTES)) {
      return null;
    }
    try {
      M message = parser.parseFrom(payload);
      source.position(start + HEADER_BYTES + length);
      return message;
    } catch (InvalidProtocolBufferException e) {
      return null;
    }
  }
}
