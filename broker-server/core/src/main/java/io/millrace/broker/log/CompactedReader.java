package io.millrace.broker.log;

import io.millrace.broker.io.FileRange;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Serves fetches and timestamp lookups from the compacted file of a log. Thread-safe. */
public record CompactedReader(CompactedPrefix compacted) {

  /**
   * Like {@link PartitionLog#slice}. Returns null if the file does not cover the offset. The
   * checksums are verified, and the first batch may exceed both limits.
   */
  public @Nullable FetchSlice slice(long offset, long maxRecords, int maxBytes) throws IOException {
    if (offset >= compacted.info().getEndOffset()) {
      return null;
    }
    return compacted.read(file -> new Scan().slice(file, offset, maxRecords, maxBytes));
  }

  /**
   * Verifies about {@code maxBytes} of the file, starting at an offset.
   *
   * @return the offset to continue from, or -1 if nothing was left to verify
   */
  public long verify(long offset, int maxBytes) throws IOException {
    long from = Math.max(offset, compacted.info().getStartOffset());
    FetchSlice slice = slice(from, Long.MAX_VALUE, maxBytes);
    if (slice == null) {
      return -1;
    }
    slice.release();
    return slice.nextOffset();
  }

  /** Returns the first record at or after both a time and an offset, or null. */
  @Nullable OffsetAndTimestamp offsetForTimestamp(long timestamp, long fromOffset)
      throws IOException {
    return compacted.read(file -> new Scan().offsetForTimestamp(file, timestamp, fromOffset));
  }

  /** The progress of one read. */
  private static final class Scan {

    private long position;
    private long baseOffset;
    private long nextOffset;
    private long records;
    private int bytes;
    private @Nullable OffsetAndTimestamp found;

    @Nullable FetchSlice slice(CompactedFile file, long offset, long maxRecords, int maxBytes)
        throws IOException {
      if (offset < file.info().getStartOffset() || offset >= file.info().getEndOffset()) {
        return null;
      }
      file.scan(
          offset,
          (batch, at) -> {
            int count = BatchHeader.recordCount(batch, 0);
            if (bytes == 0) {
              position = at;
              baseOffset = BatchHeader.baseOffset(batch, 0);
            } else if (records > 0
                && (records + count > maxRecords || batch.remaining() > maxBytes - bytes)) {
              return false;
            }
            records += count;
            bytes += batch.remaining();
            nextOffset = BatchHeader.nextOffset(batch, 0);
            return true;
          });
      FileRange range = new FileRange(file.handle().acquire(), position, bytes);
      return new FetchSlice(
          List.of(range), List.of(file.handle()), baseOffset, nextOffset, records, List.of(), 0);
    }

    @Nullable OffsetAndTimestamp offsetForTimestamp(
        CompactedFile file, long timestamp, long fromOffset) throws IOException {
      for (Chunk chunk : file.chunks()) {
        if (found == null
            && chunk.getEndOffset() > fromOffset
            && chunk.getMaxTimestamp() >= timestamp) {
          file.scan(
              Math.max(fromOffset, chunk.getBaseOffset()),
              (batch, at) -> {
                found = LogReader.firstRecord(batch, timestamp, fromOffset);
                return found == null && BatchHeader.nextOffset(batch, 0) < chunk.getEndOffset();
              });
        }
      }
      return found;
    }
  }
}
