package io.millrace.broker.log;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.io.Quarantine;
import io.millrace.broker.log.segment.CorruptIndexException;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Removes entries from an open log: a suffix that conflicts with the leader (Raft section 5.3), or
 * everything. For truncating a torn tail at startup, see {@link LogRecovery}.
 *
 * <p>A crash at any step leaves a log that opens. Recovery points are lowered first, so removed
 * entries are not mistaken for corruption. Files are removed newest first, so no gap appears.
 *
 * <p>Callers hold the append and sync locks, and sync the log afterwards.
 */
record LogTruncator(
    LogState state, LogSyncer syncer, LogAppender appender, LogReader reader, IndexRepair indexes) {

  /** Removes all entries after an index. */
  void truncateSuffix(long lastIndexKept) throws IOException {
    try {
      truncateSegments(lastIndexKept);
    } catch (CorruptIndexException e) {
      indexes.rebuild(e.segment());
      truncateSegments(lastIndexKept);
    }
    state.compacted.truncateTo(state.view.logEndOffset());
  }

  /** Leaves the log unchanged if it throws {@link CorruptIndexException}. */
  private void truncateSegments(long lastIndexKept) throws IOException {
    LogView view = state.view;
    List<LogSegment> affected = view.fromIndex(lastIndexKept + 1);
    LogSegment segment = affected.get(0);
    SegmentCursor cursor =
        segment.cursorAt(
            lastIndexKept + 1, view.endOf(segment).position(), view.termBefore(segment));
    int keptIndexEntries = segment.index().floor(IndexEntry::index, lastIndexKept) + 1;

    // Clearing the position forces an fsync, both after this truncation and after a crash in it.
    RecoveryPoint current = syncer.recoveryPoint();
    if (current.index() > lastIndexKept) {
      lowerRecoveryPoint(new RecoveryPoint(lastIndexKept, segment.name().firstIndex(), 0));
    } else {
      syncer.setRecoveryPoint(current.withoutPosition());
    }
    storeRecoveryPoint(affected);

    List<LogSegment> kept = view.segments().subList(0, view.segments().indexOf(segment) + 1);
    state.excludingReaders(
        () -> {
          segment.reopen();
          segment.index().truncate(keptIndexEntries);
          reader.clearHints();
          appender.resume(kept, cursor, view.epochs().upTo(lastIndexKept));
        });

    assert syncer.recoveryPoint().index() <= lastIndexKept
        : "recovery would take a missing entry below the recovery point for corruption";
    for (int i = affected.size() - 1; i > 0; i--) {
      affected.get(i).delete(state.disk);
    }
    if (affected.size() > 1) {
      state.disk.syncDirectory(state.directory);
    }
    segment.index().sync();
    segment.log().truncate(cursor.position());
  }

  /** Quarantines all segments and starts an empty log. */
  void reset(SegmentName start, Quarantine quarantine) throws IOException {
    state.compacted.discard(quarantine);
    List<LogSegment> old = state.view.segments();
    lowerRecoveryPoint(RecoveryPoint.NONE);
    storeRecoveryPoint(old);

    // Readers of an empty view touch no files, so the segment need not exist yet.
    LogSegment segment = state.newSegment(start);
    IndexEntry end = IndexEntry.endOfEmpty(start, 0, -1, 0);
    state.excludingReaders(() -> state.view = new LogView(List.of(segment), end, EpochTable.EMPTY));

    // Create the new segment as soon as its name is free, so that a crash leaves some segment.
    SegmentCursor cursor = createIfAbsent(segment);

    for (int i = old.size() - 1; i >= 0; i--) {
      old.get(i).retire();
      quarantine.move(old.get(i).index().file().path());
      quarantine.move(old.get(i).log().path());
      if (cursor == null) {
        cursor = createIfAbsent(segment);
      }
    }
    appender.resume(List.of(segment), requireNonNull(cursor), EpochTable.EMPTY);
  }

  private @Nullable SegmentCursor createIfAbsent(LogSegment segment) throws IOException {
    if (state.disk.exists(segment.log().path())) {
      return null;
    }
    SegmentCursor cursor = segment.create(state.identity, -1, 0);
    segment.log().sync();
    state.disk.syncDirectory(state.directory);
    return cursor;
  }

  /** Lowers the in-memory value first, so that a concurrent save cannot store the old one again. */
  private void lowerRecoveryPoint(RecoveryPoint lowered) throws IOException {
    RecoveryPoint old = syncer.recoveryPoint();
    syncer.setRecoveryPoint(lowered);
    try {
      state.listener.lowerRecoveryPoint(lowered);
    } catch (IOException | RuntimeException e) {
      syncer.setRecoveryPoint(old); // Nothing was removed, so the old value still holds.
      throw e;
    }
  }

  /** Updates the oldest index first, so that the remaining entries stay covered at every step. */
  private void storeRecoveryPoint(List<LogSegment> segments) throws IOException {
    RecoveryPoint point = syncer.recoveryPoint();
    for (LogSegment segment : segments) {
      if (state.disk.exists(segment.index().file().path())) {
        boolean containsPoint = point.segmentFirstIndex() == segment.name().firstIndex();
        segment.index().lowerRecoveryPoint(containsPoint ? point.index() : 0);
      }
    }
  }
}
