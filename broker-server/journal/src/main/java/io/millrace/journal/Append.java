package io.millrace.journal;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * A copy of bytes that were appended to a segment file.
 *
 * <pre>
 * size
 * 2     length of the name; 0 ends the appends of a commit
 * n     name, in UTF-8
 * 8     position in the segment file
 * 4     number of bytes
 * m     the bytes
 * </pre>
 *
 * @param name the path of the segment file, relative to the data directory
 */
record Append(byte[] name, long position, byte[] bytes) {

  int encodedSize() {
    return Short.BYTES + name.length + Long.BYTES + Integer.BYTES + bytes.length;
  }

  void encode(ByteBuffer target) {
    target
        .putShort((short) name.length)
        .put(name)
        .putLong(position)
        .putInt(bytes.length)
        .put(bytes);
  }

  /** Decodes the payload of a commit whose checksums are valid. */
  static List<Append> decodeAll(ByteBuffer payload) {
    List<Append> appends = new ArrayList<>();
    while (payload.remaining() > Short.BYTES && payload.getShort(payload.position()) != 0) {
      byte[] name = new byte[payload.getShort()];
      long position = payload.get(name).getLong();
      byte[] bytes = new byte[payload.getInt()];
      payload.get(bytes);
      appends.add(new Append(name, position, bytes));
    }
    return appends;
  }

  Path segmentIn(Path dataDir) {
    return dataDir.resolve(new String(name, UTF_8));
  }

  /** Returns the offset after the last record in these batches, or 0 if they have no record. */
  long nextOffset() {
    ByteBuffer batches = ByteBuffer.wrap(bytes);
    long next = 0;
    for (int at = 0;
        BatchHeader.isIntact(batches, at);
        at += (int) BatchHeader.sizeInBytes(batches, at)) {
      next = BatchHeader.isControl(batches, at) ? next : BatchHeader.nextOffset(batches, at);
    }
    return next;
  }

  long end() {
    return position + bytes.length;
  }
}
