package io.millrace.protocol.batch;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Decodes batches from untrusted bytes. Records hold copies of the data, and the buffer is not
 * modified. Thread-safe.
 */
public final class BatchReader {

  private BatchReader() {}

  /**
   * Returns all records of the batch between the buffer's position and limit.
   *
   * @param maxDecompressedBytes the maximum size of the records after decompression
   * @throws InvalidBatchException if any part of the batch is invalid
   * @throws MillraceException if the batch's codec is unavailable; see {@link Codecs}
   */
  public static List<RecordView> records(ByteBuffer batch, int maxDecompressedBytes)
      throws InvalidBatchException {
    BatchHeader header = BatchChecks.verifiedHeader(batch);
    ByteBuffer records =
        Codecs.decompress(header, BatchChecks.records(batch), maxDecompressedBytes);
    // Decoded records can be many times larger, so uncompressed batches need the limit too.
    if (records.remaining() > maxDecompressedBytes) {
      throw new InvalidBatchException(
          ErrorCode.UNREADABLE_BATCH,
          "the records have %s bytes; the limit is %s"
              .formatted(records.remaining(), maxDecompressedBytes));
    }
    return parse(header, records);
  }

  /** Verifies a batch's checksum, and returns the whole batch as the value of a record. */
  public static RecordView undecoded(ByteBuffer batch, long offset) throws InvalidBatchException {
    BatchHeader header = BatchChecks.verifiedHeader(batch);
    byte[] bytes = new byte[batch.remaining()];
    batch.get(batch.position(), bytes);
    return new RecordView(offset, header.maxTimestamp(), null, bytes, List.of());
  }

  /**
   * Splits a payload into one view per batch, using only the length fields. Stops at the first
   * incomplete batch.
   */
  public static List<ByteBuffer> split(ByteBuffer payload) {
    List<ByteBuffer> batches = new ArrayList<>();
    int at = payload.position();
    int end = payload.limit();
    while (at < end) {
      long size = end - at < BatchHeader.SIZE ? -1 : BatchHeader.sizeInBytes(payload, at);
      if (size < BatchHeader.SIZE || size > end - at) {
        break;
      }
      batches.add(payload.duplicate().limit(at + (int) size).position(at).slice());
      at += (int) size;
    }
    return batches;
  }

  private static List<RecordView> parse(BatchHeader header, ByteBuffer payload)
      throws InvalidBatchException {
    int count = header.recordCount();
    RecordParser in = new RecordParser(payload, header, ErrorCode.UNREADABLE_BATCH);
    if (header.isControl()) {
      throw in.error("control batch where records are expected");
    }
    // A compacted batch may have fewer records than offsets, but never more.
    if (count < 0 || count - 1 > header.lastOffsetDelta()) {
      throw in.error(count + " records, but last offset delta " + header.lastOffsetDelta());
    }
    if (count > payload.remaining() / RecordParser.MIN_RECORD_BYTES) {
      throw in.error(count + " records do not fit into " + payload.remaining() + " bytes");
    }
    List<RecordView> records = new ArrayList<>(count);
    int previousDelta = -1;
    for (int i = 0; i < count; i++) {
      in.beginRecord();
      in.readByte();
      long timestamp = in.readTimestamp();
      int delta = in.readVarint();
      if (delta <= previousDelta || delta > header.lastOffsetDelta()) {
        throw in.error(
            String.format(
                "record %s has offset delta %s, expected %s..%s",
                i, delta, previousDelta + 1, header.lastOffsetDelta()));
      }
      records.add(in.readContent(header.baseOffset() + delta, timestamp));
      in.endRecord();
      previousDelta = delta;
    }
    in.endBatch();
    return records;
  }
}
