package io.millrace.protocol.batch;

import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * Random access to the records of a stored batch, without decoding the others. The batch must have
 * a verified checksum and no offset gaps. The owner must bound the {@link #heapBytes} that it
 * keeps. Immutable.
 */
public final class IndexedBatch {

  private final ByteBuffer batch;
  private final BatchHeader header;
  private final ByteBuffer records;

  /** The position of each record in {@link #records}, followed by the end of the last one. */
  private final int[] positions;

  /** Decompresses and indexes the batch between the buffer's position and limit. */
  public IndexedBatch(ByteBuffer batch) throws InvalidBatchException {
    this.batch = batch.slice();
    header = BatchChecks.header(batch);
    try (RecordCursor opened = RecordCursor.open(batch)) {
      records = opened.unread();
    }
    positions = new int[header.recordCount() + 1];
    ByteBuffer cursor = records.duplicate();
    RecordParser in = new RecordParser(cursor, header, ErrorCode.UNREADABLE_BATCH);
    positions[0] = cursor.position();
    for (int i = 1; i < positions.length; i++) {
      in.skipBytes(false);
      positions[i] = cursor.position();
    }
    in.endBatch();
  }

  public BatchHeader header() {
    return header;
  }

  /** Returns the approximate heap usage. */
  public long heapBytes() {
    long decompressed = header.compression() == Compression.NONE ? 0 : records.capacity();
    return 512L + batch.capacity() + decompressed + (long) Integer.BYTES * positions.length;
  }

  /** Returns the uncompressed size of a record. */
  public int sizeOf(long offset) {
    return position(offset + 1) - position(offset);
  }

  private int position(long offset) {
    return positions[(int) (offset - header.baseOffset())];
  }

  /** Returns a cursor that is only for reading this record. It need not be closed. */
  public RecordCursor record(long offset) throws InvalidBatchException {
    var record =
        new RecordCursor(header, records.duplicate().position(position(offset)), BatchPermit.NONE);
    record.next();
    return record;
  }

  /** Returns a batch with only the given ascending offsets. It has gaps, like a compacted batch. */
  public ByteBuffer select(List<Long> offsets) {
    if (offsets.size() == header.recordCount()) {
      return batch.duplicate();
    }
    int size = BatchHeader.SIZE + offsets.stream().mapToInt(this::sizeOf).sum();
    // The records are no longer compressed, but the batch's append time still replaces their own.
    short attributes = (short) (header.attributes() & BatchHeader.LOG_APPEND_TIME_BIT);
    ByteBuffer selected = ByteBuffer.allocate(size).put(batch.slice(0, BatchHeader.SIZE));
    offsets.forEach(offset -> selected.put(records.slice(position(offset), sizeOf(offset))));
    selected
        .flip()
        .putInt(BatchHeader.BATCH_LENGTH_OFFSET, size - BatchHeader.LOG_OVERHEAD)
        .putShort(BatchHeader.ATTRIBUTES_OFFSET, attributes)
        .putInt(BatchHeader.RECORD_COUNT_OFFSET, offsets.size());
    BatchWriter.restamp(
        selected, header.producerId(), header.producerEpoch(), header.baseSequence());
    return selected;
  }
}
