package io.millrace.protocol.batch;

import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;

/** Structural checks shared by all readers. A batch lies between a buffer's position and limit. */
final class BatchChecks {

  private BatchChecks() {}

  /** Checks length and magic, and returns the header. */
  static BatchHeader header(ByteBuffer batch) throws InvalidBatchException {
    int pos = batch.position();
    int available = batch.remaining();
    if (available < BatchHeader.SIZE) {
      throw new InvalidBatchException(
          ErrorCode.INVALID_BATCH,
          "batch of " + available + " bytes is shorter than its header of " + BatchHeader.SIZE);
    }
    // Check the magic first, because other formats have a different layout.
    byte magic = BatchHeader.magic(batch, pos);
    if (magic != BatchHeader.MAGIC) {
      throw new InvalidBatchException(
          ErrorCode.UNSUPPORTED_MAGIC,
          "batch has magic " + magic + "; supported: " + BatchHeader.MAGIC);
    }
    long size = BatchHeader.sizeInBytes(batch, pos);
    if (size != available) {
      throw new InvalidBatchException(
          ErrorCode.INVALID_BATCH,
          "the length field specifies " + size + " bytes, but " + available + " are present");
    }
    return BatchHeader.read(batch, pos);
  }

  /** Like {@link #header}, but also verifies the checksum of the whole batch. */
  static BatchHeader verifiedHeader(ByteBuffer batch) throws InvalidBatchException {
    BatchHeader header = header(batch);
    if (!BatchHeader.crcMatches(batch, batch.position(), batch.remaining())) {
      throw new InvalidBatchException(
          ErrorCode.CORRUPT_BATCH,
          String.format(
              "a batch of %d bytes does not match its checksum %08x",
              batch.remaining(), header.crc()));
    }
    return header;
  }

  /** Returns a view of the bytes after the header. */
  static ByteBuffer records(ByteBuffer batch) {
    return batch.duplicate().position(batch.position() + BatchHeader.SIZE);
  }
}
