package io.millrace.broker.log;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.log.segment.CorruptIndexException;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.locks.Lock;

/**
 * Removes entries from the end of the log, or all of them.
 *
 * <p>Threads: the writer, which also holds the sync lock. Readers are kept out only while they are
 * given the shorter view, not while files change.
 *
 * <p>Durability: both are durable once {@link LogSyncer#sync} has followed. A crash on the way
 * leaves a log that opens: sync marks are lowered first, so that nothing that is missing afterwards
 * counts as damage, and files go from the newest to the oldest, so that what is left continues what
 * is before it.
 */
final class LogTruncator {

  private final LogState core;
  private final LogSyncer syncer;
  private final LogReader reader;
  private final IndexBuilder builder;

  LogTruncator(LogState core, LogSyncer syncer, LogReader reader, IndexBuilder builder) {
    this.core = core;
    this.syncer = syncer;
    this.reader = reader;
    this.builder = builder;
  }

  /** Cuts everything above an entry that the log has, or its begin, and lets the writer go on. */
  void truncateSuffix(long lastIndexKept, LogAppender writer) throws IOException {
    LogView view = core.view();
    int ordinal = view.segmentOfIndex(lastIndexKept + 1);
    LogSegment segment = view.segments()[ordinal];
    SegmentCursor cursor;
    int keptEntries;
    try {
      cursor = builder.cursorAt(view, ordinal, lastIndexKept + 1);
      keptEntries = keptEntries(segment, lastIndexKept);
    } catch (CorruptIndexException e) {
      builder.rebuildAlone(e.segment(), syncer.mark());
      cursor = builder.cursorAt(view, ordinal, lastIndexKept + 1);
      keptEntries = keptEntries(segment, lastIndexKept);
    }
    EpochTable epochs = view.epochs().upTo(lastIndexKept);

    // Without a position: neither the sync below nor a start after a crash in here may believe that
    // everything is on the device already, because the cut is not.
    RecoveryPoint mark = syncer.mark();
    boolean falls = mark.index() > lastIndexKept;
    RecoveryPoint lowered =
        falls
            ? new RecoveryPoint(lastIndexKept, segment.name().firstIndex(), 0)
            : new RecoveryPoint(mark.index(), mark.segmentFirstIndex(), 0);
    if (falls) {
      lowerMarks(lowered);
    } else {
      syncer.lower(lowered);
    }
    lowerIndexMarks(view, ordinal, lowered);

    Lock alone = core.structure().writeLock();
    alone.lock();
    try {
      segment.reopen();
      segment.index().cut(keptEntries);
      reader.forgetHints();
      core.publish(
          new LogView(
              Arrays.copyOf(view.segments(), ordinal + 1),
              lastIndexKept,
              cursor.offset,
              cursor.position,
              cursor.chain,
              epochs));
    } finally {
      alone.unlock();
    }

    for (int i = view.segments().length - 1; i > ordinal; i--) {
      view.segments()[i].retire();
      deleteIfThere(view.segments()[i].index().handle().path());
      deleteIfThere(view.segments()[i].log().path());
    }
    if (ordinal + 1 < view.segments().length) {
      core.disk().syncDirectory(core.directory());
    }
    segment.index().sync();
    DiskFile file = segment.log().acquire();
    try {
      file.truncate(cursor.position);
      // A segment that was closed has not needed it so far.
      segment.headBytes(file);
    } finally {
      segment.log().release();
    }
    writer.resume(segment, cursor, epochs);
  }

  private static int keptEntries(LogSegment segment, long lastIndexKept) throws IOException {
    return segment.index().floor(IndexEntry.INDEX_FIELD, lastIndexKept) + 1;
  }

  /**
   * The one in memory first: whoever stores it meanwhile must not bring the old one back. If the
   * other stays, so do all entries, and the old one holds.
   */
  private void lowerMarks(RecoveryPoint lowered) throws IOException {
    RecoveryPoint old = syncer.mark();
    syncer.lower(lowered);
    try {
      core.listener().lowerRecoveryPoint(lowered);
    } catch (IOException | RuntimeException e) {
      syncer.lower(old);
      throw e;
    }
  }

  /** First where entries stay, so that at no moment less counts as synced than will stay. */
  private void lowerIndexMarks(LogView view, int from, RecoveryPoint mark) throws IOException {
    for (int i = from; i < view.segments().length; i++) {
      LogSegment segment = view.segments()[i];
      boolean holdsMark = mark.segmentFirstIndex() == segment.name().firstIndex();
      if (core.disk().exists(segment.index().handle().path())) {
        segment.index().lowerMark(holdsMark ? mark.index() : 0);
      }
    }
  }

  private void deleteIfThere(Path path) throws IOException {
    if (core.disk().exists(path)) {
      core.disk().delete(path);
    }
  }

  /**
   * Sets all files aside and begins an empty log that goes on at an index and an offset.
   *
   * @return where they are
   */
  Path reset(long nextIndex, long nextOffset, LogAppender writer) throws IOException {
    LogView view = core.view();
    RecoveryPoint none = new RecoveryPoint(0, 0, 0);
    lowerMarks(none);
    lowerIndexMarks(view, 0, none);

    LogView empty = LogView.empty(nextIndex, nextOffset);
    Lock alone = core.structure().writeLock();
    alone.lock();
    try {
      reader.forgetHints();
      core.publish(empty);
    } finally {
      alone.unlock();
    }

    // The new segment stands before the last old one goes, so that a crash never leaves nothing;
    // only an old one of the same name has to make room first.
    SegmentName name = new SegmentName(nextOffset, nextIndex);
    LogSegment segment = createIfFree(name);
    Quarantine aside = new Quarantine(core.disk(), core.directory());
    for (int i = view.segments().length - 1; i >= 0; i--) {
      LogSegment old = view.segments()[i];
      old.retire();
      aside.move(old.index().handle().path());
      aside.move(old.log().path());
      if (segment == null) {
        segment = createIfFree(name);
      }
    }
    SegmentCursor cursor = SegmentCursor.behindHead(name, segment.headBytes(), -1, 0);
    writer.resume(segment, cursor, EpochTable.EMPTY);
    core.publish(
        new LogView(
            new LogSegment[] {segment},
            nextIndex - 1,
            nextOffset,
            cursor.position,
            cursor.chain,
            EpochTable.EMPTY));
    return aside.directory();
  }

  /** The begin of the new log, durable; null while a file has its name. */
  private LogSegment createIfFree(SegmentName name) throws IOException {
    if (core.disk().exists(name.log(core.directory()))) {
      return null;
    }
    LogSegment segment = core.createSegment(name, -1);
    DiskFile file = segment.log().acquire();
    try {
      file.sync();
    } finally {
      segment.log().release();
    }
    core.syncDirectory();
    return segment;
  }
}
