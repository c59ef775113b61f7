package io.millrace.broker.log;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.FileCache;
import io.millrace.broker.io.FileRange;
import io.millrace.broker.log.segment.CorruptIndexException;
import io.millrace.broker.log.segment.HeaderIterator;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;

/**
 * Builds one {@link FetchSlice}. Index entries lie on batch boundaries, so the builder advances
 * from entry to entry and reads batch headers only where a limit falls between two entries. Runs
 * inside {@link LogState#read}.
 */
final class SliceBuilder {

  /** Each region costs one system call to send. */
  private static final int MAX_REGIONS = 64;

  private static final int INDEX_READ_ENTRIES = 16;

  private final LogView view;
  private final long endOffset;
  private final int maxBytes;
  private final List<FileRange> regions = new ArrayList<>();
  private final List<FileCache.Handle> handles = new ArrayList<>();

  private long baseOffset = -1;
  private long nextOffset;
  private int bytes;
  private boolean full;

  @SuppressWarnings("NullAway.Init") // Set by addSegment.
  private LogSegment segment;

  private int regionStart;
  private int position;
  private long index;

  private SliceBuilder(LogView view, long offset, long endOffset, int maxBytes) {
    this.view = view;
    this.nextOffset = offset;
    this.endOffset = endOffset;
    this.maxBytes = maxBytes;
  }

  static FetchSlice build(LogView view, long offset, long endOffset, int maxBytes)
      throws IOException {
    long end = Math.min(endOffset, view.logEndOffset());
    if (offset < view.logStartOffset() || offset >= end) {
      return FetchSlice.empty(offset);
    }
    SliceBuilder builder = new SliceBuilder(view, offset, end, maxBytes);
    try {
      Iterator<LogSegment> segments = view.fromOffset(offset).iterator();
      while (segments.hasNext() && !builder.full) {
        builder.addSegment(segments.next());
      }
      return builder.slice(offset);
    } catch (IOException | RuntimeException e) {
      builder.handles.forEach(FileCache.Handle::release);
      throw e;
    }
  }

  private FetchSlice slice(long offset) {
    if (bytes == 0) {
      handles.forEach(FileCache.Handle::release);
      return FetchSlice.empty(offset);
    }

    return new FetchSlice(regions, handles, bytes, baseOffset, nextOffset, nextOffset - baseOffset);
  }

  private void addSegment(LogSegment next) throws IOException {
    if (nextOffset >= view.endOf(next).offset()) {
      return;
    }
    segment = next;
    DiskFile file = segment.log().acquire();
    handles.add(segment.log());
    int end = view.endOf(next).position();
    long wanted = nextOffset;
    int at = seekRecords(wanted, end, -1);
    if (at < 0) {
      throw new CorruptIndexException(segment, "offset " + wanted + " is not in the index");
    }
    skipTo(wanted, end);
    while (at >= 0 && !full) {
      at = addRun(file, at + 1, end, view.endOf(next).offset());
      closeRegion(file);
    }
  }

  /**
   * Moves to the last index entry at or before an offset. Returns its ordinal, or -1 unless it is a
   * record batch between {@code afterPosition} and {@code end}.
   */
  private int seekRecords(long offset, int end, int afterPosition) throws IOException {
    int at = segment.index().floor(IndexEntry::offset, offset);
    IndexEntry entry = segment.index().entry(at);
    if (entry == null
        || !entry.isRecords()
        || entry.position() >= end
        || entry.position() <= afterPosition) {
      return -1;
    }
    position = entry.position();
    regionStart = position;
    index = entry.index();
    nextOffset = entry.offset();
    return at;
  }

  /** Advances to the batch that contains an offset. */
  private void skipTo(long offset, int end) throws IOException {
    if (nextOffset < offset) {
      HeaderIterator headers = headers(end, false);
      while (headers.next() && headers.nextOffset() <= offset) {
        // Skip earlier batches.
      }
      position = headers.position();
      index = headers.index();
      nextOffset = headers.offset();
      regionStart = position;
    }
    if (baseOffset < 0) {
      baseOffset = nextOffset;
    }
  }

  private HeaderIterator headers(int end, boolean trusted) {
    return new HeaderIterator(segment, position, end, index, nextOffset, trusted);
  }

  /**
   * Adds record batches up to the next control batch. Returns the ordinal of the index entry where
   * records continue, or -1 at a limit or the end of the segment.
   */
  private int addRun(DiskFile file, int fromEntry, int end, long segmentEndOffset)
      throws IOException {
    int at = fromEntry;
    while (true) {
      List<IndexEntry> entries = segment.index().entries(at, INDEX_READ_ENTRIES);
      for (IndexEntry entry : entries) {
        if (entry.position() >= end) {
          addUpTo(end, segmentEndOffset, 0);
          return -1;
        }
        addUpTo(entry.position(), entry.offset(), entry.index());
        if (full) {
          return -1;
        }
        if (!entry.isRecords()) {
          closeRegion(file);
          return full ? -1 : seekRecords(entry.offset(), end, entry.position());
        }
      }
      if (entries.isEmpty()) {
        addUpTo(end, segmentEndOffset, 0);
        return -1;
      }
      at += entries.size();
    }
  }

  /** Adds the record batches before a boundary, as far as the limits allow. */
  private void addUpTo(int boundary, long boundaryOffset, long boundaryIndex) throws IOException {
    if (boundaryOffset <= endOffset && (long) bytes + boundary - position <= maxBytes) {
      bytes += boundary - position;
      position = boundary;
      nextOffset = boundaryOffset;
      index = boundaryIndex;
    } else {
      HeaderIterator headers = headers(boundary, true);
      while (headers.next()
          && headers.nextOffset() <= endOffset
          && (bytes == 0 || (long) bytes + headers.size() <= maxBytes)) {
        bytes += headers.size();
        position += headers.size();
        nextOffset = headers.nextOffset();
      }
      full = true;
    }
    full |= bytes >= maxBytes || nextOffset >= endOffset;
  }

  private void closeRegion(DiskFile file) {
    if (position > regionStart) {
      regions.add(new FileRange(file, regionStart, position - regionStart));
      regionStart = position;
      full |= regions.size() >= MAX_REGIONS;
    }
  }
}
