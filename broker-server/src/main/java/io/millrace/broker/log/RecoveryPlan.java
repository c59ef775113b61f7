package io.millrace.broker.log;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.SegmentCursor;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentMetadata;
import java.util.ArrayList;
import java.util.List;

/** What recovery decided before it changes the first file. */
final class RecoveryPlan {

  /** A segment that stays, with what was learned about it. */
  static final class Kept {
    final SegmentMetadata found;

    /** Known footer and its place; null if the segment has none. */
    SegmentFooter.At end;

    /** Behind the last good batch; null if the segment was trusted without a look. */
    SegmentCursor cursor;

    /** Index entries of the file that are right, and those to add behind them. */
    int keptEntries;

    List<IndexEntry> newEntries = List.of();

    /** Everything behind the cursor is dropped. */
    boolean cut;

    /** The footer is to be written again behind the cursor. */
    boolean newFooter;

    /** Of a file that got a new footer. */
    long newFileBytes;

    Kept(SegmentMetadata found) {
      this.found = found;
    }
  }

  final List<Kept> kept = new ArrayList<>();

  /** Ascending; not part of the log. */
  final List<SegmentMetadata> dropped = new ArrayList<>();

  final List<String> notes = new ArrayList<>();
  EpochTable epochs = EpochTable.EMPTY;
  long nextIndex;
  long nextOffset;
  long logTime = -1;
  long truncatedBytes;
  long firstTruncatedIndex;
  long batchesChecked;

  /** An fsync had failed: everything above the mark was dropped. */
  boolean truncatedAfterSyncFailure;
}
