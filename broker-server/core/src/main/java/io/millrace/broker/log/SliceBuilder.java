package io.millrace.broker.log;

import io.millrace.broker.io.FileCache;
import io.millrace.broker.log.segment.CorruptIndexException;
import io.millrace.broker.log.segment.HeaderIterator;
import io.millrace.broker.log.segment.IndexCursor;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.protocol.message.OffsetRange;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;

/**
 * Chooses the batches of one {@link FetchSlice}. Only a limit ends the slice: the builder steps
 * over control batches, aborted records and the ends of segments.
 *
 * <p>Index entries lie on batch boundaries, so the builder advances from entry to entry. It reads
 * batch headers only where it needs a part of the span between two entries. Runs inside {@link
 * LogState#read}.
 */
final class SliceBuilder {

  /** The memory of a skipped range, as an object and in the header of the response. */
  private static final int SKIPPED_RANGE_BYTES = 80;

  private final LogView view;
  private final long endOffset;
  private final AbortedOffsets aborted;
  private final ReadLimits limits;
  private final RunCollector runs;
  private final List<OffsetRange> skipped = new ArrayList<>();

  private long baseOffset;
  private long nextOffset;

  /** The next aborted offset or the end offset, whichever comes first. */
  private long stopOffset;

  private long records;
  private int bytes;
  private long heapBytes;
  private boolean full;

  private SliceBuilder(
      LogView view, long offset, long endOffset, AbortedOffsets aborted, ReadLimits limits) {
    this.view = view;
    this.nextOffset = offset;
    this.endOffset = endOffset;
    this.stopOffset = Math.min(endOffset, aborted.next(offset));
    this.aborted = aborted;
    this.limits = limits;
    this.runs = new RunCollector(view.fromOffset(offset).get(0));
  }

  static FetchSlice build(
      LogView view, long offset, long endOffset, AbortedOffsets aborted, ReadLimits limits)
      throws IOException {
    long end = Math.min(endOffset, view.logEndOffset());
    if (offset < view.logStartOffset() || offset >= end) {
      return FetchSlice.empty(offset);
    }
    return new SliceBuilder(view, offset, end, aborted, limits).fill();
  }

  private FetchSlice fill() throws IOException {
    long offset = nextOffset;
    try {
      Iterator<LogSegment> segments = view.fromOffset(offset).iterator();
      while (segments.hasNext() && !full) {
        addSegment(segments.next());
      }
      runs.leaveRunInFile();
    } catch (IOException | RuntimeException e) {
      runs.handles.forEach(FileCache.Handle::release);
      throw e;
    }
    if (bytes == 0) {
      return FetchSlice.empty(offset);
    }
    return new FetchSlice(
        runs.regions, runs.handles, baseOffset, nextOffset, records, skipped, heapBytes);
  }

  private void addSegment(LogSegment segment) throws IOException {
    IndexEntry end = view.endOf(segment);
    if (nextOffset >= end.offset()) {
      return;
    }
    IndexCursor index = new IndexCursor(segment, end, nextOffset);
    while (!full && nextOffset < end.offset()) {
      IndexCursor.Span span = index.seek(nextOffset);
      addSpan(segment, span.start(), span.end());
    }
  }

  /** Adds a span whole if possible, and otherwise batch by batch. */
  private void addSpan(LogSegment segment, IndexEntry start, IndexEntry end) throws IOException {
    boolean atStart = start.offset() == nextOffset;
    if (atStart && addRest(segment, start.position(), nextOffset, end)) {
      return;
    }
    HeaderIterator batch =
        new HeaderIterator(
            segment, start.position(), end.position(), start.index(), start.offset(), atStart);
    while (!full && nextOffset < end.offset()) {
      if (!batch.next()) {
        throw new CorruptIndexException(segment, "offset " + nextOffset + " not found");
      }
      long batchEnd = batch.nextOffset();
      if (batchEnd <= nextOffset || addRest(segment, batch.position(), batch.offset(), end)) {
        continue;
      }
      if (fits(batch.size(), batchEnd) || (bytes == 0 && batchEnd <= stopOffset)) {
        add(segment, batch.position(), batch.size(), batch.offset(), batchEnd);
      } else {
        full = true;
      }
    }
  }

  /** Adds the batches from a position to the end of their span. Returns false unless all fit. */
  private boolean addRest(LogSegment segment, int position, long offset, IndexEntry end)
      throws IOException {
    int size = end.position() - position;
    boolean fits = fits(size, end.offset());
    if (fits) {
      add(segment, position, size, offset, end.offset());
    }
    return fits;
  }

  private boolean fits(int size, long toOffset) {
    return toOffset <= stopOffset
        && size <= limits.bytes() - bytes
        && toOffset - nextOffset <= limits.records() - records;
  }

  private void add(LogSegment segment, int position, int size, long fromOffset, long toOffset)
      throws IOException {
    if (!takeHeap(runs.bytesToCopy(segment, position))) {
      return;
    }
    runs.add(segment, position, position + size, view.endOf(segment).position());
    if (bytes == 0) {
      baseOffset = fromOffset;
    }
    bytes += size;
    records += toOffset - nextOffset;
    nextOffset = toOffset;
    full = bytes >= limits.bytes() || records >= limits.records() || nextOffset >= endOffset;
    if (!full && nextOffset == stopOffset && takeHeap(SKIPPED_RANGE_BYTES)) {
      skipAborted();
    }
  }

  private void skipAborted() {
    long after = Math.min(endOffset, aborted.skip(nextOffset));
    skipped.add(OffsetRange.newBuilder().setFirst(nextOffset).setEnd(after).build());
    nextOffset = after;
    stopOffset = Math.min(endOffset, aborted.next(after));
    full = after == endOffset;
  }

  /** Counts heap against its limit. If it does not fit, this ends the slice and returns false. */
  private boolean takeHeap(int size) {
    if (size > limits.heapBytes() - heapBytes) {
      full = true;
      return false;
    }
    heapBytes += size;
    return true;
  }
}
