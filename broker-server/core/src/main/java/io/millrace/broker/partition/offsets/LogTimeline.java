package io.millrace.broker.partition.offsets;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.log.LogPrefix.SegmentStats;
import java.util.List;

/**
 * Maps offsets to approximate append times, for reporting consumer lag in milliseconds.
 *
 * <p>It keeps a bounded number of samples from TIME entries and thins out the older half when full.
 * Offsets before the first sample are estimated from segment times. Thread-safe.
 */
final class LogTimeline {

  static final long UNKNOWN = -1;

  private static final int CAPACITY = 512;

  @GuardedBy("this")
  private final long[] offsets = new long[CAPACITY];

  @GuardedBy("this")
  private final long[] times = new long[CAPACITY];

  @GuardedBy("this")
  private int size;

  /** Adds a sample: the records from {@code offset} on were appended at or after this time. */
  synchronized void add(long offset, long logTime) {
    if (logTime == 0 || (size > 0 && times[size - 1] >= logTime)) {
      return;
    }
    if (size > 0 && offsets[size - 1] == offset) {
      // No record was appended since the last sample.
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

  @GuardedBy("this")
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
   * Returns the approximate log time of a record, or {@link #UNKNOWN}.
   *
   * @param segments the log's segments, oldest first
   */
  long timeOf(long offset, List<SegmentStats> segments) {
    long time = sampled(offset);
    if (time == UNKNOWN) {
      time = bySegment(offset, segments);
    }
    return time == UNKNOWN ? oldest() : time;
  }

  /** Returns an upper bound for the time of records before the first sample. */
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

  /**
   * Estimates a record's time as the end time of the previous segment. Falls back to the end time
   * of its own segment.
   */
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
