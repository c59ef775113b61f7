package io.millrace.broker.log.segment;

import io.millrace.broker.io.DiskFile;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlRecord;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The last batch of a closed segment. It summarizes the segment so that startup need not scan it.
 * It is a control batch with term -1 and is not a Raft entry. Its value is:
 *
 * <pre>
 * offset size
 * 0      2     format version, 1
 * 2      2     zero
 * 4      4     CRC chain; see {@link SegmentCursor}
 * 8      8     last Raft index (first index - 1 if the segment is empty)
 * 16     8     offset after the last record
 * 24     8     largest record timestamp, -1 = none
 * 32     8     first log time, -1 = none
 * 40     8     last log time, -1 = none
 * 48     8     total size of the record batches
 * 56     4     n = number of terms in the segment
 * 60     n*24  for each: term, first index and first offset in this segment
 * ..     4     size of the footer batch
 * ..     4     magic "MRFT"
 * </pre>
 *
 * <p>One zero byte (the record's header count) follows the value, so the last nine bytes of the
 * file locate the footer.
 */
public record SegmentFooter(
    long lastIndex,
    long nextOffset,
    long maxTimestamp,
    long firstLogTime,
    long lastLogTime,
    long recordBytes,
    int chain,
    EpochTable epochs) {

  private static final int MAGIC = 0x4D524654;
  private static final short FORMAT_VERSION = 1;
  private static final int FIXED_BYTES = 60;
  private static final int EPOCH_BYTES = 24;
  private static final int TRAILER_BYTES = 8;
  private static final int TAIL_BYTES = TRAILER_BYTES + 1;

  public ByteBuffer encode() {
    int count = epochs.size();
    int valueBytes = FIXED_BYTES + count * EPOCH_BYTES + TRAILER_BYTES;
    ByteBuffer value = ByteBuffer.allocate(valueBytes);
    value.putShort(FORMAT_VERSION).putShort((short) 0).putInt(chain);
    value.putLong(lastIndex).putLong(nextOffset).putLong(maxTimestamp);
    value.putLong(firstLogTime).putLong(lastLogTime).putLong(recordBytes);
    value.putInt(count);
    for (int i = 0; i < count; i++) {
      value.putLong(epochs.term(i)).putLong(epochs.firstIndex(i)).putLong(epochs.firstOffset(i));
    }
    int sizePosition = value.position();
    value.putInt(0).putInt(MAGIC);
    int batchBytes =
        ControlBatch.encode(ControlType.SEGMENT_FOOTER.code(), value.array()).remaining();
    value.putInt(sizePosition, batchBytes);
    ByteBuffer batch = ControlBatch.encode(ControlType.SEGMENT_FOOTER.code(), value.array());
    BatchHeader.patch(batch, nextOffset, SegmentHeader.NO_TERM);
    return batch;
  }

  /** Returns null if the batch is intact but is not a footer of a known version. */
  public static @Nullable SegmentFooter decode(ByteBuffer batch) throws InvalidBatchException {
    ControlRecord control = ControlBatch.decode(batch);
    ByteBuffer value = control.value().asReadOnlyByteBuffer().slice();
    if (control.type() != ControlType.SEGMENT_FOOTER
        || value.remaining() < FIXED_BYTES + TRAILER_BYTES
        || value.getShort() != FORMAT_VERSION) {
      return null;
    }
    value.getShort();
    int chain = value.getInt();
    long lastIndex = value.getLong();
    long nextOffset = value.getLong();
    long maxTimestamp = value.getLong();
    long firstLogTime = value.getLong();
    long lastLogTime = value.getLong();
    long recordBytes = value.getLong();
    int count = value.getInt();
    if (count < 0 || value.remaining() != (long) count * EPOCH_BYTES + TRAILER_BYTES) {
      return null;
    }
    EpochTable epochs = EpochTable.EMPTY;
    for (int i = 0; i < count; i++) {
      epochs = epochs.with(value.getLong(), value.getLong(), value.getLong());
    }
    return new SegmentFooter(
        lastIndex, nextOffset, maxTimestamp, firstLogTime, lastLogTime, recordBytes, chain, epochs);
  }

  /** A footer and its file position. */
  public record At(SegmentFooter footer, int position) {

    /** Returns the state after the segment's last entry. */
    public IndexEntry endEntry() {
      return new IndexEntry(
          footer.lastIndex + 1,
          footer.nextOffset,
          footer.maxTimestamp,
          footer.lastLogTime,
          footer.firstLogTime,
          position,
          (int) footer.recordBytes,
          (int) footer.epochs.lastTerm(),
          footer.chain,
          IndexEntry.END);
    }
  }

  /** Returns the name that the following segment must have. */
  public SegmentName nextSegment() {
    return new SegmentName(nextOffset, lastIndex + 1);
  }

  /** Returns the footer at the end of a file, or null if there is no intact one. */
  public static @Nullable At find(DiskFile file, long size) throws IOException {
    ByteBuffer tail = ByteBuffer.allocate(TAIL_BYTES);
    if (size < BatchHeader.SIZE + TAIL_BYTES || !file.readFully(tail, size - TAIL_BYTES)) {
      return null;
    }
    int batchBytes = tail.getInt(0);
    if (tail.getInt(4) != MAGIC || batchBytes < BatchHeader.SIZE || batchBytes > size) {
      return null;
    }
    ByteBuffer batch = ByteBuffer.allocate(batchBytes);
    if (!file.readFully(batch, size - batchBytes)) {
      return null;
    }
    try {
      SegmentFooter footer = decode(batch.flip());
      return footer == null ? null : new At(footer, Math.toIntExact(size - batchBytes));
    } catch (InvalidBatchException e) {
      return null;
    }
  }
}
