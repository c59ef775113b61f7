package io.millrace.broker.log;

import io.millrace.broker.log.segment.CorruptIndexException;
import io.millrace.broker.log.segment.HeaderIterator;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchPermit;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Finds batches by Raft index, offset or timestamp: a binary search in the sparse index, then a
 * short scan of batch headers. Thread-safe; callers use {@link LogState#read}.
 */
final class LogReader {

  private static final int HINTS = 16;
  private static final int INDEX_READ_ENTRIES = 64;

  /** The location of the entry after a recently read one, which saves replicators the search. */
  private record Hint(LogSegment segment, long index, long offset, int position) {}

  private final AtomicReferenceArray<@Nullable Hint> hints = new AtomicReferenceArray<>(HINTS);

  /** Called after a truncation, while readers are excluded. */
  void clearHints() {
    for (int i = 0; i < HINTS; i++) {
      hints.set(i, null);
    }
  }

  ByteBuffer read(LogView view, long index) throws IOException {
    HeaderIterator batch = seek(view, index);
    if (batch.term() != view.termAt(index)) {
      throw batch.corruption("term " + batch.term() + " instead of " + view.termAt(index));
    }
    ByteBuffer bytes = batch.readBatch();
    LogSegment segment = view.fromIndex(index).get(0);
    Hint next = new Hint(segment, index + 1, batch.nextOffset(), batch.position() + batch.size());
    hints.set((int) (next.index % HINTS), next);
    return bytes;
  }

  /** Returns an iterator positioned on an entry that the view contains. */
  private HeaderIterator seek(LogView view, long index) throws IOException {
    LogSegment segment = view.fromIndex(index).get(0);
    int end = view.endOf(segment).position();
    Hint hint = hints.get((int) (index % HINTS));
    HeaderIterator batch =
        hint != null && hint.index == index && hint.segment == segment
            ? new HeaderIterator(segment, hint.position, end, index, hint.offset, true)
            : search(view, segment, IndexEntry::index, index);
    while (batch.next()) {
      if (batch.index() == index) {
        return batch;
      }
    }
    throw new CorruptIndexException(segment, "entry " + index + " not found");
  }

  /** Returns the batch that contains an offset, or null if the offset is out of range. */
  static @Nullable ByteBuffer readAtOffset(LogView view, long offset) throws IOException {
    if (offset < view.logStartOffset() || offset >= view.logEndOffset()) {
      return null;
    }
    LogSegment segment = view.fromOffset(offset).get(0);
    HeaderIterator batch = search(view, segment, IndexEntry::offset, offset);
    while (batch.next()) {
      if (batch.nextOffset() > offset) {
        return batch.readBatch();
      }
    }
    throw new CorruptIndexException(segment, "offset " + offset + " not found");
  }

  /** Starts at the last index entry whose field is at most {@code key}, or else the first one. */
  private static HeaderIterator search(
      LogView view, LogSegment segment, ToLongFunction<IndexEntry> field, long key)
      throws IOException {
    return new HeaderIterator(segment, floor(segment, field, key), view.endOf(segment).position());
  }

  static IndexEntry floor(LogSegment segment, ToLongFunction<IndexEntry> field, long key)
      throws IOException {
    IndexEntry start = segment.index().entry(Math.max(0, segment.index().floor(field, key)));
    if (start == null) {
      throw new CorruptIndexException(segment, "no entries");
    }
    return start;
  }

  /** Returns the first control batch at or after an index, or null. */
  @Nullable BatchEntry nextControl(LogView view, long fromIndex) throws IOException {
    long index = fromIndex;
    while (view.contains(index)) {
      if (seek(view, index).isControl()) {
        return new BatchEntry(index, view.termAt(index), read(view, index));
      }
      index = endOfRecordRun(view, index);
    }
    return null;
  }

  /** Uses only the index, which has an entry wherever control batches follow record batches. */
  private static long endOfRecordRun(LogView view, long index) throws IOException {
    LogSegment segment = view.fromIndex(index).get(0);
    int ordinal = segment.index().floor(IndexEntry::index, index) + 1;
    while (true) {
      List<IndexEntry> entries = segment.index().entries(ordinal, INDEX_READ_ENTRIES);
      if (entries.isEmpty()) {
        return view.endOf(segment).index();
      }
      for (IndexEntry entry : entries) {
        if (!entry.isRecords()) {
          return entry.index();
        }
      }
      ordinal += entries.size();
    }
  }

  /** See {@link PartitionLog#offsetForTimestamp}. */
  static @Nullable OffsetAndTimestamp offsetForTimestamp(
      LogView view, long timestamp, long fromOffset, long endOffset) throws IOException {
    for (LogSegment segment : view.fromOffset(fromOffset)) {
      IndexEntry end = view.endOf(segment);
      if (end.recordBytes() == 0
          || end.maxTimestamp() < timestamp
          || segment.name().baseOffset() >= endOffset) {
        continue;
      }
      HeaderIterator batch = search(view, segment, IndexEntry::maxTimestamp, timestamp - 1);
      while (batch.next() && batch.offset() < endOffset) {
        if (!batch.isControl()
            && batch.nextOffset() > fromOffset
            && batch.maxTimestamp() >= timestamp) {
          BatchPermit permit = BatchPermit.acquire(batch.size());
          try (permit) {
            OffsetAndTimestamp found = firstRecord(batch.readBatch(), timestamp, fromOffset);
            if (found != null) {
              return found.offset() < endOffset ? found : null;
            }
          }
        }
      }
    }
    return null;
  }

  static @Nullable OffsetAndTimestamp firstRecord(
      ByteBuffer batch, long timestamp, long fromOffset) {
    try (RecordCursor record = RecordCursor.open(batch)) {
      while (record.next()) {
        if (record.timestamp() >= timestamp && record.offset() >= fromOffset) {
          return new OffsetAndTimestamp(record.offset(), record.timestamp());
        }
      }
      return null;
    } catch (InvalidBatchException e) {
      // An old log may hold unvalidated records. Point at the batch and let the client report it.
      return new OffsetAndTimestamp(
          Math.max(BatchHeader.baseOffset(batch, 0), fromOffset),
          BatchHeader.maxTimestamp(batch, 0));
    }
  }
}
