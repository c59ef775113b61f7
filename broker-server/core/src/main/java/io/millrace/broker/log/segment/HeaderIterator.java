package io.millrace.broker.log.segment;

import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * Iterates over the batch headers of an open log, reading a batch's body only on request. An
 * invalid header causes a {@link CorruptLogException}.
 *
 * <p>Not thread-safe. The caller must prevent truncation while iterating.
 */
public final class HeaderIterator {

  /** One read covers all headers up to the next index entry. */
  private static final int READ_BYTES = SegmentCursor.INDEX_INTERVAL_BYTES + BatchHeader.SIZE;

  private final LogSegment segment;
  private final int end;
  private final ByteBuffer buffer;
  private int bufferStart;
  private int at;

  private boolean trusted;
  private int position;
  private long index;
  private long offset;
  private int size;

  /**
   * Starts before the batch at {@code position}, which has the given Raft index and base offset.
   *
   * @param trusted false if the start comes from the index; a mismatch in the first batch then
   *     causes a {@link CorruptIndexException}
   */
  public HeaderIterator(
      LogSegment segment, int position, int end, long index, long offset, boolean trusted) {
    this.segment = segment;
    this.end = end;
    this.trusted = trusted;
    this.position = position;
    this.index = index;
    this.offset = offset;
    this.buffer = ByteBuffer.allocate(Math.max(0, Math.min(READ_BYTES, end - position))).limit(0);
  }

  /** Starts at an index entry. */
  public HeaderIterator(LogSegment segment, IndexEntry start, int end) {
    this(segment, start.position(), end, start.index(), start.offset(), false);
  }

  /** Moves to the next batch. Returns false at the end. */
  public boolean next() throws IOException {
    if (size > 0) {
      offset = nextOffset();
      position += size;
      index++;
      size = 0;
    }
    if (position >= end) {
      return false;
    }
    load();
    long claimed = BatchHeader.sizeInBytes(buffer, at);
    if (BatchHeader.magic(buffer, at) != BatchHeader.MAGIC
        || claimed < BatchHeader.SIZE
        || claimed > end - position
        || BatchHeader.baseOffset(buffer, at) != offset) {
      if (!trusted) {
        throw new CorruptIndexException(segment, "no batch starts at position " + position);
      }
      throw corruption("no valid batch header for offset " + offset);
    }
    size = (int) claimed;
    trusted = true;
    return true;
  }

  private void load() throws IOException {
    if (position - bufferStart + BatchHeader.SIZE > buffer.limit()) {
      buffer.clear().limit(Math.min(READ_BYTES, end - position));
      if (buffer.limit() < BatchHeader.SIZE || !segment.log().readFully(buffer, position)) {
        throw corruption("incomplete batch");
      }
      bufferStart = position;
    }
    at = position - bufferStart;
  }

  /** Returns an exception that reports the current batch as corrupt. */
  public CorruptLogException corruption(String reason) {
    return new CorruptLogException(
        segment.log().path(), index, reason + " at position " + position);
  }

  public int position() {
    return position;
  }

  public int size() {
    return size;
  }

  public long index() {
    return index;
  }

  /** Returns the offset of the first record in or after the current batch. */
  public long offset() {
    return offset;
  }

  public long nextOffset() {
    return isControl() ? offset : offset + BatchHeader.lastOffsetDelta(buffer, at) + 1L;
  }

  public boolean isControl() {
    return BatchHeader.isControl(buffer, at);
  }

  public int term() {
    return BatchHeader.partitionLeaderEpoch(buffer, at);
  }

  public long maxTimestamp() {
    return BatchHeader.maxTimestamp(buffer, at);
  }

  /** Reads the current batch and verifies its checksum. */
  public ByteBuffer readBatch() throws IOException {
    int buffered = Math.min(size, buffer.limit() - at);
    ByteBuffer batch = ByteBuffer.allocate(size).put(0, buffer, at, buffered).position(buffered);
    if (batch.hasRemaining() && !segment.log().readFully(batch, position + (long) buffered)) {
      throw corruption("incomplete batch");
    }
    if (!BatchHeader.isIntact(batch.clear(), 0)) {
      throw corruption("the checksum does not match");
    }
    return batch;
  }
}
