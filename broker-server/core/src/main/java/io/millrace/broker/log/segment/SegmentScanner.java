package io.millrace.broker.log.segment;

import io.millrace.broker.common.Failure;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Throttler;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Iterates over the batches of an untrusted segment file, validating each against a {@link
 * SegmentCursor}. Entries stream through one fixed buffer, whatever sizes they claim. Not
 * thread-safe.
 */
public final class SegmentScanner {

  /** The kind of data at the cursor. Only {@code ENTRY} advances it. */
  public enum Result {
    /** A valid log entry. */
    ENTRY,
    /** The end of the file, at a batch boundary. */
    END,
    /** A valid footer. */
    FOOTER,
    /** The end of the file, inside a batch. */
    INCOMPLETE,
    /** Bytes that are not a valid continuation of the log. */
    CORRUPT
  }

  private static final int BUFFER_BYTES = 128 * 1024;

  private final DiskFile file;
  private final long end;
  private final SegmentCursor cursor;
  private final boolean verifyChecksums;
  private final Throttler throttler;
  private final CRC32C crc = new CRC32C();
  private final ByteBuffer buffer;
  private long bufferStart;
  private String reason = "";
  private @Nullable IndexEntry indexEntry;
  private @Nullable SegmentFooter footer;
  private long footerEnd;

  /** Scans from the cursor to file position {@code end}. */
  public SegmentScanner(
      DiskFile file, long end, SegmentCursor cursor, boolean verifyChecksums, Throttler throttler) {
    this.file = file;
    this.end = end;
    this.cursor = cursor;
    this.verifyChecksums = verifyChecksums;
    this.throttler = throttler;
    long remaining = Math.max(end - cursor.position(), 0);
    this.buffer = ByteBuffer.allocate((int) Math.min(BUFFER_BYTES, remaining)).limit(0);
  }

  public Result next() throws IOException {
    long remaining = end - cursor.position();
    if (remaining == 0) {
      return stop(Result.END, "end of the segment");
    }
    if (remaining < BatchHeader.SIZE) {
      return stop(Result.INCOMPLETE, "incomplete batch header of " + remaining + " bytes");
    }
    cursor.load(buffer, fill(cursor.position(), BatchHeader.SIZE));
    if (cursor.checkLoaded() instanceof Failure mismatch) {
      return stop(Result.CORRUPT, mismatch.message());
    }
    int size = (int) BatchHeader.sizeInBytes(cursor.header(), 0);
    if (size > remaining) {
      return hasFlippedLength(size, remaining)
          ? stop(Result.CORRUPT, "the batch length is wrong")
          : stop(Result.INCOMPLETE, "incomplete batch: " + remaining + " of " + size + " bytes");
    }
    long logTime = -1;
    if (BatchHeader.isControl(cursor.header(), 0)) {
      int length = Math.min(size, buffer.capacity());
      ByteBuffer batch = buffer.slice(fill(cursor.position(), length), length);
      int type = ControlBatch.typeOf(batch);
      if (type == ControlType.SEGMENT_FOOTER.code()) {
        return readFooter(size);
      }
      if (type == ControlType.SEGMENT_HEADER.code()) {
        return stop(Result.CORRUPT, "unexpected segment header");
      }
      logTime = ControlBatch.logTimeOf(batch);
    }
    if (cursor.headerTerm() < cursor.term()) {
      return stop(Result.CORRUPT, "term " + cursor.headerTerm() + " after term " + cursor.term());
    }
    if (verifyChecksums && !checksumMatches(size)) {
      return stop(Result.CORRUPT, "the checksum does not match");
    }
    indexEntry = cursor.advance(logTime);
    return Result.ENTRY;
  }

  private Result readFooter(int size) throws IOException {
    ByteBuffer batch = ByteBuffer.allocate(size);
    read(batch, cursor.position());
    SegmentFooter found;
    try {
      found = SegmentFooter.decode(batch);
    } catch (InvalidBatchException e) {
      return stop(Result.CORRUPT, "corrupt segment footer: " + e.getMessage());
    }
    if (found == null || !found.nextSegment().equals(cursor.nextSegment())) {
      return stop(Result.CORRUPT, "the footer does not match the last entry");
    }
    footer = found;
    footerEnd = (long) cursor.position() + size;
    return found.chain() == cursor.chain()
        ? stop(Result.FOOTER, "segment footer")
        : stop(Result.CORRUPT, "the batch headers do not match the footer's CRC chain");
  }

  /**
   * Returns whether a batch that seems to end after the file is intact once one bit of its length
   * is cleared. Its checksum does not cover the length. Recovery would otherwise take the batch for
   * a torn write, and truncate it together with the acknowledged entries after it.
   */
  private boolean hasFlippedLength(int size, long remaining) throws IOException {
    for (int bits = size - BatchHeader.LOG_OVERHEAD; bits != 0; bits &= bits - 1) {
      int original = size - Integer.lowestOneBit(bits);
      if (original >= BatchHeader.SIZE && original <= remaining && checksumMatches(original)) {
        return true;
      }
    }
    return false;
  }

  private boolean checksumMatches(int size) throws IOException {
    crc.reset();
    long from = (long) cursor.position() + BatchHeader.ATTRIBUTES_OFFSET;
    long to = (long) cursor.position() + size;
    while (from < to) {
      int at = fill(from, 1);
      int length = (int) Math.min(to - from, buffer.limit() - at);
      crc.update(buffer.array(), at, length);
      from += length;
    }
    return (int) crc.getValue() == BatchHeader.crc(cursor.header(), 0);
  }

  /** Makes sure a file range is buffered and returns its position in the buffer. */
  private int fill(long position, int length) throws IOException {
    if (position < bufferStart || position + length > bufferStart + buffer.limit()) {
      read(buffer.clear().limit((int) Math.min(buffer.capacity(), end - position)), position);
      bufferStart = position;
    }
    return (int) (position - bufferStart);
  }

  private void read(ByteBuffer target, long position) throws IOException {
    throttler.beforeRead(target.remaining());
    if (!file.readFully(target, position)) {
      throw new SegmentTruncatedException();
    }
    target.flip();
  }

  private Result stop(Result result, String newReason) {
    reason = newReason;
    return result;
  }

  /** Describes the last result other than {@code ENTRY}. */
  public String reason() {
    return reason;
  }

  /** Returns the index entry for the last log entry, or null if the sparse index skips it. */
  public @Nullable IndexEntry indexEntry() {
    return indexEntry;
  }

  /** Returns the footer once it is reached, even if its CRC chain differs; otherwise null. */
  public @Nullable SegmentFooter footer() {
    return footer;
  }

  /** Returns the file position after the {@link #footer}. */
  public long footerEnd() {
    return footerEnd;
  }
}
