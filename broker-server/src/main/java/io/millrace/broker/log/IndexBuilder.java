package io.millrace.broker.log;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentIndex;
import io.millrace.broker.log.segment.SegmentScanner;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Walks segments for what was derived from them.
 *
 * <p>Threads: the writer.
 */
final class IndexBuilder {

  private final LogState core;

  IndexBuilder(LogState core) {
    this.core = core;
  }

  /** Behind the head of a segment, which is read for it. */
  SegmentCursor behindHead(LogView view, LogSegment segment, DiskFile file) throws IOException {
    ByteBuffer batch = ByteBuffer.allocate(segment.headBytes(file));
    if (!file.readFully(batch, 0)) {
      throw corrupt(segment, segment.name().firstIndex(), "its head is incomplete");
    }
    try {
      SegmentHeader head = SegmentHeader.decode(batch.flip());
      if (head == null) {
        throw corrupt(segment, segment.name().firstIndex(), "it does not begin with a head");
      }
      return SegmentCursor.behindHead(
          segment.name(),
          batch.limit(),
          head.logTime(),
          (int) view.epochs().termAt(segment.name().firstIndex() - 1));
    } catch (InvalidBatchException e) {
      throw corrupt(segment, segment.name().firstIndex(), "its head is damaged: " + e.getMessage());
    }
  }

  private static CorruptLogException corrupt(LogSegment segment, long index, String reason) {
    return new CorruptLogException(segment.log().path(), index, index, false, reason);
  }

  /** In front of an entry of the view, or behind its last one. */
  SegmentCursor cursorAt(LogView view, int ordinal, long index) throws IOException {
    LogSegment segment = view.segments()[ordinal];
    DiskFile file = segment.log().acquire();
    try {
      int at = segment.index().floor(IndexEntry.INDEX_FIELD, index - 1);
      SegmentCursor cursor =
          at < 0 ? behindHead(view, segment, file) : SegmentCursor.at(segment.index().entry(at));
      scan(view, ordinal, file, cursor, index, due -> null);
      if (cursor.index != index) {
        throw corrupt(segment, cursor.index, "it ends before entry " + index);
      }
      return cursor;
    } finally {
      segment.log().release();
    }
  }

  private void scan(
      LogView view,
      int ordinal,
      DiskFile file,
      SegmentCursor cursor,
      long stopIndex,
      SegmentScanner.Sink sink)
      throws IOException {
    LogSegment segment = view.segments()[ordinal];
    SegmentScanner scanner =
        new SegmentScanner(
            file, view.endPosition(ordinal), cursor, false, core.listener()::logTimeOf, sink);
    SegmentScanner.Verdict verdict = scanner.scan(stopIndex);
    if (verdict != SegmentScanner.Verdict.STOPPED && verdict != SegmentScanner.Verdict.END) {
      throw corrupt(segment, cursor.index, scanner.reason() + " at position " + cursor.position);
    }
  }

  /** As {@link #rebuild}, for the writer that does not hold the structure lock. */
  void rebuildAlone(LogSegment segment, RecoveryPoint mark) throws IOException {
    core.structure().writeLock().lock();
    try {
      rebuild(segment, mark);
    } finally {
      core.structure().writeLock().unlock();
    }
  }

  /**
   * Makes the index of a segment of the current view again. The caller is the writer and holds the
   * structure lock alone.
   */
  private void rebuild(LogSegment segment, RecoveryPoint mark) throws IOException {
    LogView view = core.view();
    int ordinal = view.segments().length - 1;
    while (ordinal >= 0 && view.segments()[ordinal] != segment) {
      ordinal--;
    }
    if (ordinal < 0) {
      return;
    }
    DiskFile file = segment.log().acquire();
    try {
      SegmentCursor cursor = behindHead(view, segment, file);
      List<IndexEntry> entries = new ArrayList<>();
      scan(
          view,
          ordinal,
          file,
          cursor,
          view.endIndex(ordinal),
          due -> {
            if (due != null) {
              entries.add(due);
            }
            return null;
          });
      if (cursor.index != view.endIndex(ordinal)
          || cursor.offset != view.endOffset(ordinal)
          || cursor.position != view.endPosition(ordinal)) {
        throw corrupt(segment, cursor.index, "it ends before entry " + view.endIndex(ordinal));
      }
      // Not before: with the old index a repair finds what is good behind a damaged place.
      replace(segment, entries, cursor, mark);
    } finally {
      segment.log().release();
    }
  }

  private static void replace(
      LogSegment segment, List<IndexEntry> entries, SegmentCursor cursor, RecoveryPoint mark)
      throws IOException {
    SegmentIndex index = SegmentIndex.create(segment, segment.index().handle());
    boolean done = false;
    try {
      for (IndexEntry entry : entries) {
        index.add(entry);
      }
      if (segment.isClosed()) {
        index.add(cursor.endEntry());
      }
      index.flush();
      if (mark.segmentFirstIndex() == segment.name().firstIndex()
          && mark.position() == cursor.position) {
        index.writeMark(mark.index(), mark.position(), cursor.chain);
      }
      segment.replaceIndex(index);
      done = true;
    } finally {
      if (!done) {
        index.release();
      }
    }
  }
}
