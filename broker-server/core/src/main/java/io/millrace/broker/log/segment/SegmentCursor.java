package io.millrace.broker.log.segment;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * A position between two batches of a segment, with running totals of everything before it.
 * Appending, recovery and verification all advance a cursor, so they derive the same offsets, index
 * entries and footer. Not thread-safe.
 *
 * <p>A batch's checksum does not cover its base offset, length and term. The <em>CRC chain</em>
 * does: {@code chain = CRC-32C(previous chain, 61 header bytes)}, starting from 0 in each segment.
 */
public final class SegmentCursor {

  /** Log bytes between index entries. A change of term or batch kind also adds an entry. */
  static final int INDEX_INTERVAL_BYTES = 4096;

  private final CRC32C crc = new CRC32C();
  private final ByteBuffer chainInput = ByteBuffer.allocate(Integer.BYTES + BatchHeader.SIZE);
  private final ByteBuffer header = chainInput.slice(Integer.BYTES, BatchHeader.SIZE);

  private long index;
  private long offset;
  private int position;
  private long maxTimestamp;
  private long logTime;
  private long firstLogTime;
  private int recordBytes;
  private int term;
  private int chain;
  private IndexEntry lastIndexed;

  public SegmentCursor(IndexEntry start) {
    index = start.index();
    offset = start.offset();
    position = start.position();
    maxTimestamp = start.maxTimestamp();
    logTime = start.logTime();
    firstLogTime = start.firstLogTime();
    recordBytes = start.recordBytes();
    term = start.term();
    chain = start.chain();
    lastIndexed = start;
  }

  /** Returns a cursor before the first entry of a segment. */
  public static SegmentCursor afterHeader(
      SegmentName name, int headerBytes, long logTime, int term) {
    return new SegmentCursor(IndexEntry.endOfEmpty(name, headerBytes, logTime, term));
  }

  /** Returns the Raft index of the next batch. */
  public long index() {
    return index;
  }

  /** Returns the offset of the next record. */
  public long offset() {
    return offset;
  }

  public int position() {
    return position;
  }

  /** Returns the term of the previous batch, or 0 if it is unknown. */
  public int term() {
    return term;
  }

  public int chain() {
    return chain;
  }

  /** Returns the name that a segment starting here must have. */
  public SegmentName nextSegment() {
    return new SegmentName(offset, index);
  }

  /** Copies the header of the next batch into {@link #header}. */
  public void load(ByteBuffer source, int at) {
    header.put(0, source, at, BatchHeader.SIZE);
  }

  /** Returns the loaded batch header, for absolute access only. */
  public ByteBuffer header() {
    return header;
  }

  public int headerTerm() {
    return BatchHeader.partitionLeaderEpoch(header, 0);
  }

  /** Checks that the loaded header can be that of the next batch. */
  public Status checkLoaded() {
    Status status = checkHeader(header, 0);
    if (status.isOk() && BatchHeader.baseOffset(header, 0) != offset) {
      return Failure.corrupt(
          "base offset " + BatchHeader.baseOffset(header, 0) + ", expected " + offset);
    }
    return status;
  }

  /** Checks the rules that hold for a batch header anywhere in a log. */
  public static Status checkHeader(ByteBuffer batch, int at) {
    long size = BatchHeader.sizeInBytes(batch, at);
    if (BatchHeader.magic(batch, at) != BatchHeader.MAGIC) {
      return Failure.corrupt("invalid magic " + BatchHeader.magic(batch, at));
    }
    if (size < BatchHeader.SIZE || size > LogSegment.MAX_BYTES) {
      return Failure.corrupt("invalid batch size " + size);
    }
    int delta = BatchHeader.lastOffsetDelta(batch, at);
    int count = BatchHeader.recordCount(batch, at);
    // A header alone stands for the offsets that a damaged backup has lost.
    int minCount = size == BatchHeader.SIZE ? 0 : 1;
    if (BatchHeader.isControl(batch, at)
        ? delta != -1 || count != 0
        : delta < 0 || count < minCount) {
      return Failure.corrupt(count + " records with last offset delta " + delta);
    }
    return Status.OK;
  }

  /**
   * Moves past the loaded batch.
   *
   * @param batchLogTime the log time that the batch sets, or -1
   * @return the index entry for the batch, or null if the sparse index skips it
   */
  public @Nullable IndexEntry advance(long batchLogTime) {
    boolean control = BatchHeader.isControl(header, 0);
    byte kind = control ? IndexEntry.CONTROL : IndexEntry.RECORDS;
    term = headerTerm();
    IndexEntry entry = null;
    if (kind != lastIndexed.kind()
        || term != lastIndexed.term()
        || position - lastIndexed.position() >= INDEX_INTERVAL_BYTES) {
      entry = entry(kind);
      lastIndexed = entry;
    }
    crc.reset();
    crc.update(chainInput.putInt(0, chain).array());
    chain = (int) crc.getValue();
    int size = (int) BatchHeader.sizeInBytes(header, 0);
    position += size;
    index++;
    if (!control) {
      offset += BatchHeader.lastOffsetDelta(header, 0) + 1L;
      maxTimestamp = Math.max(maxTimestamp, BatchHeader.maxTimestamp(header, 0));
      recordBytes += size;
    }
    logTime = Math.max(logTime, batchLogTime);
    if (firstLogTime < 0) {
      firstLogTime = logTime;
    }
    return entry;
  }

  /** Returns a new cursor after a corrupt batch, trusting its size and count but not its term. */
  public SegmentCursor skip(ByteBuffer corruptHeader) {
    SegmentCursor next = new SegmentCursor(endEntry());
    next.load(corruptHeader, 0);
    BatchHeader.patch(next.header, offset, term);
    next.advance(-1);
    return next;
  }

  /** Returns a snapshot of this cursor, which is also the last index entry of a closed segment. */
  public IndexEntry endEntry() {
    return entry(IndexEntry.END);
  }

  private IndexEntry entry(byte kind) {
    return new IndexEntry(
        index,
        offset,
        maxTimestamp,
        logTime,
        firstLogTime,
        position,
        recordBytes,
        term,
        chain,
        kind);
  }

  /** Returns the footer of a segment that ends here. */
  public SegmentFooter footer(EpochTable logEpochs, SegmentName name) {
    EpochTable epochs =
        index == name.firstIndex()
            ? EpochTable.EMPTY
            : logEpochs.upTo(index - 1).from(name.firstIndex(), name.baseOffset());
    return new SegmentFooter(
        index - 1, offset, maxTimestamp, firstLogTime, logTime, recordBytes, chain, epochs);
  }
}
