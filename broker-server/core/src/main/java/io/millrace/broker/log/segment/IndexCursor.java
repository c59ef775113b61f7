package io.millrace.broker.log.segment;

import java.io.IOException;
import java.util.List;

/**
 * Looks up ascending offsets in the index of a segment. It reads ahead, so a nearby offset needs no
 * I/O. A distant one costs a binary search, however many entries lie before it.
 *
 * <p>Not thread-safe. The caller must prevent truncation while it uses the cursor.
 */
public final class IndexCursor {

  /** One page of the index file. */
  private static final int READ_ENTRIES = 64;

  /** Two adjacent index entries that have only record batches between them. */
  public record Span(IndexEntry start, IndexEntry end) {}

  private final LogSegment segment;
  private final IndexEntry segmentEnd;
  private List<IndexEntry> buffered = List.of();
  private int firstBuffered;
  private int ordinal;
  private IndexEntry start;

  /** Starts at an offset. The cursor ignores whatever is appended after {@code segmentEnd}. */
  public IndexCursor(LogSegment segment, IndexEntry segmentEnd, long offset) throws IOException {
    this.segment = segment;
    this.segmentEnd = segmentEnd;
    this.ordinal = search(offset);
    this.start = ordinal < 0 ? segmentEnd : entry(ordinal);
  }

  /** Returns the span of an offset that is in the segment, and not below the previous one. */
  public Span seek(long offset) throws IOException {
    for (int steps = 0; entry(ordinal + 1).offset() <= offset; steps++) {
      ordinal = steps == READ_ENTRIES ? search(offset) : ordinal + 1;
      start = entry(ordinal);
    }
    if (!start.isRecords()) {
      throw new CorruptIndexException(segment, "offset " + offset + " is not in the index");
    }
    return new Span(start, entry(ordinal + 1));
  }

  private int search(long offset) throws IOException {
    return segment.index().floor(IndexEntry::offset, offset);
  }

  private IndexEntry entry(int at) throws IOException {
    if (at < firstBuffered || at >= firstBuffered + buffered.size()) {
      buffered = segment.index().entries(at, READ_ENTRIES);
      firstBuffered = at;
    }
    IndexEntry entry = buffered.isEmpty() ? segmentEnd : buffered.get(at - firstBuffered);
    return entry.position() < segmentEnd.position() ? entry : segmentEnd;
  }
}
