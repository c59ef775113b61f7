package io.millrace.broker.replica.compaction;

import io.millrace.broker.log.SegmentSummary;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;

/**
 * Chooses the next clean point. The leader evaluates this pure function whenever its own file has
 * reached the current point.
 *
 * <p>Only closed segments are compacted, and by default only once they are as large as the
 * compacted file (a dirty ratio of 0.5). Each produced byte thus causes at most two rewritten
 * bytes, as long as the keys fit in one pass.
 *
 * @param nowMillis the cluster time
 * @param restoredMillis the cluster time from which the age of older records counts, or 0
 */
record CompactionPolicy(TopicSettings settings, long nowMillis, long restoredMillis) {

  /** A record can be this much newer than its log time. */
  private static final long LOG_TIME_RESOLUTION_MILLIS = 1000;

  /**
   * Returns the offset up to which to compact now.
   *
   * @param lowOnSpace whether waiting for more records could block the partition
   */
  long endOffset(
      CompactedInfo file,
      List<SegmentSummary> segments,
      long lastStableOffset,
      boolean lowOnSpace) {
    long maxLag = settings.getMaxCompactionLagMillis();
    long end = file.getEndOffset();
    long dirtyBytes = 0;
    boolean due = lowOnSpace;
    for (SegmentSummary segment : segments) {
      if (segment.nextOffset() > file.getEndOffset() && isCleanable(segment, lastStableOffset)) {
        end = segment.nextOffset();
        dirtyBytes += segment.bytes();
        due |= maxLag > 0 && hasAge(segment.firstLogTime(), maxLag);
      }
    }
    due |= dirtyBytes >= settings.getMinDirtyRatio() * (dirtyBytes + file.getBytes());
    return due ? end : file.getEndOffset();
  }

  private boolean isCleanable(SegmentSummary segment, long lastStableOffset) {
    long minLag = settings.getMinCompactionLagMillis();
    long logTime = segment.lastLogTime();
    boolean oldEnough =
        minLag == 0 || (logTime >= 0 && hasAge(logTime + LOG_TIME_RESOLUTION_MILLIS, minLag));
    return segment.closed() && segment.nextOffset() <= lastStableOffset && oldEnough;
  }

  /**
   * Starts or ends the retention period of the file's tombstones. As in KIP-534, the period starts
   * after the values that they delete are gone. One period runs at a time, so a tombstone stays for
   * one to two periods.
   */
  CleanPoint advanceHorizon(CleanPoint point, CompactedInfo file) {
    CleanPoint.Builder next = point.toBuilder();
    if (point.getNextHorizon() > point.getTombstoneHorizon()) {
      if (hasAge(point.getNextHorizonSinceMillis(), settings.getTombstoneRetentionMillis())) {
        next.setTombstoneHorizon(point.getNextHorizon());
      }
    } else if (file.getTombstones() > 0) {
      next.setNextHorizon(file.getEndOffset()).setNextHorizonSinceMillis(nowMillis);
    }
    return next.build();
  }

  private boolean hasAge(long sinceMillis, long ageMillis) {
    return nowMillis - Math.max(sinceMillis, restoredMillis) >= ageMillis;
  }
}
