package io.millrace.broker.replica.repair;

import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/** Verifies stored batches that come from elsewhere: from a peer in a repair, or from a backup. */
public final class CopiedBatches {

  private CopiedBatches() {}

  /**
   * Splits concatenated batches, and checks the length, checksum and base offset of each.
   *
   * @param baseOffset the expected base offset of the first batch
   * @param source names their origin in an error, such as {@code broker 2}
   * @return views of {@code bytes}, which stays unchanged
   * @throws IOException if a batch is invalid
   */
  public static List<ByteBuffer> split(ByteBuffer bytes, long baseOffset, String source)
      throws IOException {
    List<ByteBuffer> batches = new ArrayList<>();
    long offset = baseOffset;
    for (int position = bytes.position(); position < bytes.limit(); ) {
      int remaining = bytes.limit() - position;
      long size = remaining < BatchHeader.SIZE ? -1 : BatchHeader.sizeInBytes(bytes, position);
      if (size < BatchHeader.SIZE || size > remaining) {
        throw invalid(source, offset, "invalid length " + size);
      }
      ByteBuffer batch = bytes.slice(position, (int) size);
      if (!BatchHeader.isIntact(batch, 0)) {
        throw invalid(source, offset, "checksum mismatch");
      }
      if (BatchHeader.baseOffset(batch, 0) != offset) {
        throw invalid(source, offset, "its base offset is " + BatchHeader.baseOffset(batch, 0));
      }
      batches.add(batch);
      offset = offsetAfter(batch);
      position += (int) size;
    }
    return batches;
  }

  /** Like the other {@code split}, for batches that may start at any offset. */
  public static List<ByteBuffer> split(ByteBuffer bytes, String source) throws IOException {
    boolean hasHeader = bytes.remaining() >= BatchHeader.SIZE;
    return split(bytes, hasHeader ? BatchHeader.baseOffset(bytes, bytes.position()) : 0, source);
  }

  /** Returns the next batch's base offset. Control batches consume no offsets. */
  public static long offsetAfter(ByteBuffer batch) {
    return BatchHeader.isControl(batch, 0)
        ? BatchHeader.baseOffset(batch, 0)
        : BatchHeader.nextOffset(batch, 0);
  }

  private static IOException invalid(String source, long offset, String problem) {
    return new IOException(
        "corrupt batch at offset " + offset + " from " + source + ": " + problem);
  }
}
