package io.millrace.broker.log;

import io.millrace.broker.common.BinarySearch;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;
import java.nio.file.Path;
import java.util.List;
import java.util.function.ToLongFunction;

/**
 * An immutable snapshot of the log. The writer publishes a new one after every change.
 *
 * @param segments oldest first; the last one is active
 * @param end the state after the last completely written entry
 */
record LogView(List<LogSegment> segments, IndexEntry end, EpochTable epochs) {

  long firstIndex() {
    return segments.get(0).name().firstIndex();
  }

  long lastIndex() {
    return end.index() - 1;
  }

  long logStartOffset() {
    return segments.get(0).name().baseOffset();
  }

  long logEndOffset() {
    return end.offset();
  }

  LogSegment active() {
    return segments.get(segments.size() - 1);
  }

  List<Path> files() {
    return segments.stream().map(segment -> segment.log().path()).toList();
  }

  boolean contains(long index) {
    return index >= firstIndex() && index <= lastIndex();
  }

  long termAt(long index) {
    return contains(index) ? epochs.termAt(index) : 0;
  }

  int termBefore(LogSegment segment) {
    return (int) epochs.termAt(segment.name().firstIndex() - 1);
  }

  /** Returns the state after a segment's last entry in this view. */
  IndexEntry endOf(LogSegment segment) {
    return segment == active() ? end : segment.end();
  }

  long fileBytes(LogSegment segment) {
    return segment == active() ? end.position() : segment.fileBytes();
  }

  /** Returns the recovery point that the log has once this view is durable. */
  RecoveryPoint recoveryPoint() {
    return new RecoveryPoint(lastIndex(), active().name().firstIndex(), end.position());
  }

  /** Returns the segment that contains an entry, followed by all later segments. */
  List<LogSegment> fromIndex(long index) {
    return from(segment -> segment.name().firstIndex(), index);
  }

  /** Returns the segment that contains an offset, followed by all later segments. */
  List<LogSegment> fromOffset(long offset) {
    return from(segment -> segment.name().baseOffset(), offset);
  }

  private List<LogSegment> from(ToLongFunction<LogSegment> field, long key) {
    int first = Math.max(0, BinarySearch.floor(segments, field, key));
    return segments.subList(first, segments.size());
  }
}
