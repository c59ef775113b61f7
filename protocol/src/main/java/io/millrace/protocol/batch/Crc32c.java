package io.millrace.protocol.batch;

import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/** CRC-32C (Castagnoli), the checksum of batches and stored files. */
public final class Crc32c {

  private Crc32c() {}

  /** Returns the checksum of an absolute range, without modifying the buffer. */
  public static int of(ByteBuffer buf, int position, int length) {
    if (buf.hasArray()) {
      return of(buf.array(), buf.arrayOffset() + position, length);
    }
    CRC32C crc = new CRC32C();
    crc.update(buf.duplicate().limit(position + length).position(position));
    return (int) crc.getValue();
  }

  public static int of(byte[] bytes, int offset, int length) {
    CRC32C crc = new CRC32C();
    crc.update(bytes, offset, length);
    return (int) crc.getValue();
  }

  /** Returns the checksum of the remaining bytes, without modifying the buffer. */
  public static int of(ByteBuffer buf) {
    return of(buf, buf.position(), buf.remaining());
  }
}
