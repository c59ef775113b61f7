package io.millrace.broker.log;

import io.millrace.broker.io.FileRange;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.broker.log.compacted.message.Chunk;
import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.util.List;

/**
 * Serves fetches and timestamp lookups from a compacted file, inside {@link CompactedPrefix#read}.
 */
final class CompactedReader {

  private long position;
  private long baseOffset;
  private long nextOffset;
  private long records;
  private int bytes;
  private OffsetAndTimestamp found;

  /** See {@link PartitionLog#sliceCompacted}. */
  FetchSlice slice(CompactedFile file, long offset, long maxRecords, int maxBytes)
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
        List.of(range), List.of(file.handle()), bytes, baseOffset, nextOffset, records);
  }

  /** Returns the first record at or after both a time and an offset, or null. */
  OffsetAndTimestamp offsetForTimestamp(CompactedFile file, long timestamp, long fromOffset)
      throws IOException {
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
