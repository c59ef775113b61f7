package io.millrace.broker.partition;

import io.millrace.broker.log.LogPrefix;
import io.millrace.broker.log.LogPrefix.SegmentStats;
import io.millrace.broker.partition.append.LogClock;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.SegmentDefaults;
import java.io.IOException;
import java.util.List;

/**
 * Chooses the log start offset from a topic's retention limits. The leader evaluates them on its
 * own log and replicates the result.
 *
 * <p>Usually, whole segments are deleted. A segment expires when its newest record is older than
 * the time limit, or when the later segments hold more than four fifths of the size limit. The last
 * fifth is headroom for records that arrive before the files are removed.
 *
 * <p>If what remains still exceeds a limit, the log start moves into the first segment. That
 * happens when a segment was written under other settings:
 *
 * <pre>
 * 95 MiB are written without a limit     one segment
 * the limit becomes 10 MiB               the newest 8.1 MiB can be read, and the file stays
 * 9 MiB more are written                 the file is deleted
 * </pre>
 *
 * @param millis the retention time, or 0 for unlimited
 * @param bytes the maximum size of a partition's record batches, or 0 for unlimited
 * @param restoredMillis the cluster time from which the age of older records counts, or 0
 */
public record RetentionPolicy(long millis, long bytes, long restoredMillis) {

  public RetentionPolicy {
    if (millis < 0 || bytes < 0) {
      throw new IllegalArgumentException(
          "Retention limits must not be negative: " + millis + " ms, " + bytes + " bytes");
    }
  }

  public static RetentionPolicy of(TopicSettings settings, long restoredMillis) {
    return new RetentionPolicy(
        settings.getRetentionMillis(), settings.getRetentionBytes(), restoredMillis);
  }

  public boolean isUnlimited() {
    return millis == 0 && bytes == 0;
  }

  /**
   * Returns the log start offset after deleting whole segments. This is a pure function.
   *
   * @param segments the leader's segments, oldest first
   * @param highWatermark read after {@code segments}
   * @param logTime read after {@code highWatermark}, so that no committed record is newer
   * @param now the cluster time, in milliseconds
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
   * Returns how far to move the log start into its segment. Records may outlive the time limit by
   * the age of a default segment. Otherwise, every check would append an entry to the log.
   */
  long offsetWithinSegment(LogPrefix log, long start, long now) throws IOException {
    long offset = start;
    long oldestTime = millis == 0 ? -1 : log.logTimeAt(start);
    if (oldestTime >= 0 && isExpired(oldestTime, now - SegmentDefaults.millisFor(millis))) {
      offset = log.skipUntil(start, now - millis - LogClock.INTERVAL_MILLIS);
    }
    long remainingBytes = bytes == 0 ? 0 : log.bytesFrom(start);
    if (remainingBytes > bytes) {
      offset = Math.max(offset, log.skipBytes(start, remainingBytes - targetBytes()));
    }
    return offset;
  }

  /**
   * Returns the log time at the end of the first segment. A resynced log has no time before its
   * first TIME entry, so a later segment's time may serve as an upper bound.
   */
  private static long newestLogTime(List<SegmentStats> segments, long logTime) {
    for (SegmentStats segment : segments) {
      if (!segment.active() && segment.lastLogTime() >= 0) {
        return segment.lastLogTime();
      }
    }
    return logTime;
  }

  /** A record can be up to one interval newer than the preceding TIME entry. */
  private boolean isExpired(long newestLogTime, long now) {
    return millis > 0
        && now - Math.max(newestLogTime, restoredMillis) >= millis + LogClock.INTERVAL_MILLIS;
  }

  private boolean exceedsSize(SegmentStats segment, long remainingBytes) {
    return bytes > 0 && !segment.active() && remainingBytes - segment.bytes() >= targetBytes();
  }

  /** Returns 81% of the limit. The extra 1% covers control batches in the active segment. */
  private long targetBytes() {
    return bytes - bytes / 5 + bytes / 100;
  }
}
