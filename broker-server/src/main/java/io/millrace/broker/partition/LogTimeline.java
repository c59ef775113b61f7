package io.millrace.broker.partition;

import io.millrace.broker.log.LogPrefix.SegmentStats;
import java.util.List;

/**
 * When the records of a partition were appended, by log time: for the age of what a group has not
 * processed. Exact to the interval of TIME entries for what was appended while this replica ran;
 * older offsets become coarser, and those from before its start are as exact as segments are. What
 * is not known exactly is rather too late: it is at least that old.
 *
 * <p>Owns: a bounded number of samples; when they are full, every second one of the older half
 * goes.
 *
 * <p>Threads: any.
 */
final class LogTimeline {

  static final long UNKNOWN = -1;

  private static final int CAPACITY = 2048;

  private final long[] offsets = new long[CAPACITY];
  private final long[] times = new long[CAPACITY];
  private int size;

  /** Records from {@code offset} on have at least this log time. */
  synchronized void add(long offset, long logTime) {
    if (logTime == 0 || (size > 0 && times[size - 1] >= logTime)) {
      return;
    }
    if (size > 0 && offsets[size - 1] == offset) {
      // Nothing was appended in between.
      times[size - 1] = logTime;
      return;
    }
    if (size == CAPACITY) {
      downsample();
    }
    offsets[size] = offset;
    times[size] = logTime;
    size++;
  }

  private void downsample() {
    int kept = 0;
    for (int i = 0; i < size; i++) {
      if (i >= CAPACITY / 2 || i % 2 == 0) {
        offsets[kept] = offsets[i];
        times[kept] = times[i];
        kept++;
      }
    }
    size = kept;
  }

  /**
   * About when a record was appended.
   *
   * @param segments of the log, the oldest first: for what this does not reach back to
   * @return {@link #UNKNOWN} when nothing tells it
   */
  long timeOf(long offset, List<SegmentStats> segments) {
    long time = sampled(offset);
    if (time == UNKNOWN) {
      time = bySegment(offset, segments);
    }
    return time == UNKNOWN ? oldest() : time;
  }

  /** Everything in front of the samples was there by then. */
  private synchronized long oldest() {
    return size == 0 ? UNKNOWN : times[0];
  }

  private synchronized long sampled(long offset) {
    for (int i = size - 1; i >= 0; i--) {
      if (offsets[i] <= offset) {
        return times[i];
      }
    }
    return UNKNOWN;
  }

  /** The end of the segment before is not later; without one, the end of the record's own is. */
  private static long bySegment(long offset, List<SegmentStats> segments) {
    long before = UNKNOWN;
    for (SegmentStats segment : segments) {
      if (segment.endOffset() > offset) {
        return before != UNKNOWN || segment.active() ? before : segment.lastLogTime();
      }
      before = segment.lastLogTime();
    }
    return before;
  }
}
