package io.millrace.broker.log.compacted;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.broker.log.compacted.message.CompactedFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Packs records into the batches and chunks of a new {@link CompactedFile}. Offsets, timestamps,
 * keys, values and headers are preserved. A batch uses the codec of its first record. Not
 * thread-safe.
 */
public final class CompactedFileWriter {

  private static final int BATCH_BYTES = 32 << 10;

  private final CompactedPrefix.Replacement output;
  private final long chunkBytes;
  private final long chunkMillis;
  private final CompactedFooter.Builder footer = CompactedFooter.newBuilder();
  private final CompactedInfo.Builder info;
  private final CRC32C digest = new CRC32C();
  private final ByteBuffer digestFields = ByteBuffer.allocate(2 * Long.BYTES);
  private Chunk.@Nullable Builder chunk;
  private @Nullable BatchWriter batch;
  private long baseOffset;

  /**
   * Creates a writer.
   *
   * @param bounds the start offset, end offset and tombstone horizon of the file
   * @param chunkBytes the size at which a chunk ends
   * @param chunkMillis chunks also end at multiples of this log time. Fixed boundaries keep
   *     repeated compactions from postponing the expiry of a record.
   */
  public CompactedFileWriter(
      CompactedPrefix.Replacement output, CompactedInfo bounds, long chunkBytes, long chunkMillis) {
    this.output = output;
    this.info = bounds.toBuilder();
    this.chunkBytes = chunkBytes;
    this.chunkMillis = chunkMillis;
    this.baseOffset = bounds.getStartOffset();
  }

  /**
   * Appends the cursor's current record. Offsets must ascend.
   *
   * @param logTime an upper bound of the record's log time
   */
  public void append(RecordCursor record, long logTime) throws IOException {
    boolean sameInterval =
        chunk != null && logTime / chunkMillis == chunk.getLogTimeMillis() / chunkMillis;
    if (!sameInterval || !tryAppend(record)) {
      flushBatch();
      if (!sameInterval || chunk().getBytes() >= chunkBytes) {
        chunk = footer.addChunksBuilder().setBaseOffset(baseOffset).setPosition(info.getBytes());
      }
      startBatch(record);
    }
    chunk().setLogTimeMillis(Math.max(chunk().getLogTimeMillis(), logTime));
    chunk().setMaxTimestamp(Math.max(chunk().getMaxTimestamp(), record.timestamp()));
    info.setRecords(info.getRecords() + 1);
    if (record.isTombstone() && record.offset() >= info.getTombstoneHorizon()) {
      info.setTombstones(info.getTombstones() + 1);
    }
    digest.update(digestFields.clear().putLong(record.offset()).putLong(record.timestamp()).flip());
    digest.update(record.content());
    if (requireNonNull(batch).estimatedBytes() > BATCH_BYTES) {
      flushBatch(); // Frees a large record while its cursor still holds the permit.
    }
  }

  /** Returns the current chunk. The first record starts both a chunk and a batch. */
  private Chunk.Builder chunk() {
    return requireNonNull(chunk);
  }

  private boolean tryAppend(RecordCursor record) {
    long delta = record.offset() - baseOffset;
    return batch != null && delta < Integer.MAX_VALUE && batch.tryAppend(record, (int) delta);
  }

  private void startBatch(RecordCursor record) throws IOException {
    batch = new BatchWriter(record.compression(), BATCH_BYTES);
    while (!tryAppend(record)) {
      write(BatchWriter.emptyBatch(Integer.MAX_VALUE)); // The gap exceeds a 32-bit offset delta.
    }
  }

  private void flushBatch() throws IOException {
    if (batch != null) {
      write(
          batch.build(
              BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE));
      batch = null;
    }
  }

  private void write(ByteBuffer bytes) throws IOException {
    BatchHeader.patch(bytes, baseOffset, SegmentHeader.NO_TERM);
    output.append(bytes);
    baseOffset = BatchHeader.nextOffset(bytes, 0);
    chunk().setEndOffset(baseOffset).setBytes(chunk().getBytes() + bytes.remaining());
    info.setBytes(info.getBytes() + bytes.remaining());
  }

  /**
   * Writes the footer and commits the file. Empty batches cover the offsets after the last record,
   * which belong to aborted transactions.
   */
  public void commit() throws IOException {
    flushBatch();
    while (baseOffset < info.getEndOffset()) {
      if (chunk == null) {
        chunk = footer.addChunksBuilder().setBaseOffset(baseOffset);
      }
      write(
          BatchWriter.emptyBatch(
              (int) Math.min(Integer.MAX_VALUE, info.getEndOffset() - baseOffset)));
    }
    footer
        .setVersion(CompactedFile.FORMAT_VERSION)
        .setTopicId(output.identity().topicId().toString())
        .setPartition(output.identity().partition())
        .setInfo(info.setDigest((int) digest.getValue()));
    output.append(CompactedFile.encode(footer.build()));
    output.commit();
  }
}
