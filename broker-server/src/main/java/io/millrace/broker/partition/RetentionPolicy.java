package io.millrace.broker.partition;

import io.millrace.broker.log.LogPrefix.SegmentStats;
import java.util.List;

/**
 * When records of a topic are old enough, or too many, to go. Pure: the leader of a partition
 * decides with it, by log time and by its own segments, and replicates what it decided.
 *
 * <p>Whole segments go. By age, when the youngest record in it is older than the limit for sure. By
 * size, as soon as more than four fifths of the limit stay: so there is room for what is written
 * until the files are gone.
 *
 * @param millis age at which records go, 0 = never
 * @param bytes of record batches that a partition may hold, 0 = any number
 */
public record RetentionPolicy(long millis, long bytes) {

  public static final RetentionPolicy NONE = new RetentionPolicy(0, 0);

  public RetentionPolicy {
    if (millis < 0 || bytes < 0) {
      throw new IllegalArgumentException(
          "retention of " + millis + " ms, " + bytes + " bytes: must not be negative");
    }
  }

  public boolean isUnlimited() {
    return millis == 0 && bytes == 0;
  }

  /**
   * Where the log should start.
   *
   * @param segments of the leader, the oldest first
   * @param logStartOffset where it starts now
   * @param highWatermark read after the segments
   * @param logTime log time read after the committed end: at least that of every record below it
   * @param now by which ages count
   * @return at least {@code logStart}
   */
  long logStartOffset(
      List<SegmentStats> segments,
      long logStartOffset,
      long highWatermark,
      long logTime,
      long now) {
    long remainingBytes = 0;
    for (SegmentStats segment : segments) {
      remainingBytes += segment.endOffset() > logStartOffset ? segment.bytes() : 0;
    }
    long start = logStartOffset;
    for (int i = 0; i < segments.size(); i++) {
      SegmentStats segment = segments.get(i);
      if (segment.endOffset() > highWatermark) {
        break;
      }
      if (segment.endOffset() <= logStartOffset) {
        continue;
      }
      long newestLogTime = newestLogTime(segments.subList(i, segments.size()), logTime);
      if (!isExpired(newestLogTime, now) && !exceedsSize(segment, remainingBytes)) {
        break;
      }
      remainingBytes -= segment.bytes();
      start = segment.endOffset();
    }
    return start;
  }

  /**
   * Log time at the end of the first segment. A log that was copied from the middle on has none up
   * to its first TIME entry; then that of the next segment that has one, which is later.
   */
  private static long newestLogTime(List<SegmentStats> segments, long logTime) {
    for (SegmentStats segment : segments) {
      if (!segment.active() && segment.lastLogTime() >= 0) {
        return segment.lastLogTime();
      }
    }
    return logTime;
  }

  /** Records were appended up to one interval after the TIME entry before them. */
  private boolean isExpired(long newestLogTime, long now) {
    return millis > 0 && now - newestLogTime >= millis + LogClock.INTERVAL_MILLIS;
  }

  private boolean exceedsSize(SegmentStats segment, long remainingBytes) {
    return bytes > 0 && !segment.active() && remainingBytes - segment.bytes() >= targetBytes();
  }

  /** A little above four fifths: the active segment is counted with its control batches. */
  private long targetBytes() {
    return bytes - bytes / 5 + bytes / 100;
  }
}
