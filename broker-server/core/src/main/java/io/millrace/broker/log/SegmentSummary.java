package io.millrace.broker.log;

import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.LogSegment;

/**
 * A description of one segment for status output. Times are epoch milliseconds, or -1 for none.
 *
 * @param nextOffset the offset after the last record
 * @param lastIndex {@code firstIndex - 1} if the segment is empty
 * @param bytes the file size
 */
public record SegmentSummary(
    long baseOffset,
    long nextOffset,
    long firstIndex,
    long lastIndex,
    long bytes,
    long maxTimestamp,
    long firstLogTime,
    long lastLogTime,
    boolean closed) {

  static SegmentSummary of(LogView view, LogSegment segment) {
    IndexEntry end = view.endOf(segment);
    return new SegmentSummary(
        segment.name().baseOffset(),
        end.offset(),
        segment.name().firstIndex(),
        end.index() - 1,
        view.fileBytes(segment),
        end.maxTimestamp(),
        end.firstLogTime(),
        end.logTime(),
        segment != view.active());
  }
}
