package io.millrace.protocol.topic;

import static io.millrace.protocol.topic.Range.DAY;
import static io.millrace.protocol.topic.Range.KIB;
import static io.millrace.protocol.topic.Range.MIB;
import static io.millrace.protocol.topic.Range.SECOND;

import io.millrace.protocol.message.TopicSettingsOrBuilder;

/**
 * Derives the segment limits from the retention limits. Only whole segments leave the disk, so a
 * topic that keeps 10 MiB in segments of 128 MiB would exceed its limit twelvefold.
 */
public final class SegmentDefaults {

  /** Smaller segments would roll every few batches. */
  static final long MIN_BYTES = 64 * KIB;

  /** Log time has a resolution of one second. */
  static final long MIN_MILLIS = SECOND;

  private static final int SEGMENTS_PER_RETENTION_TIME = 10;
  private static final int SEGMENTS_PER_RETENTION_BYTES = 20;

  private SegmentDefaults() {}

  static long bytes(TopicSettingsOrBuilder topic) {
    // The active segment is never compacted, so a compacted topic keeps it small.
    long max = TopicSetting.isCompacted(topic) ? 16 * MIB : 128 * MIB;
    long limit = smallerLimit(topic.getRetentionBytes(), topic.getMaxPartitionBytes());
    return limit == 0
        ? max
        : Math.max(MIN_BYTES, Math.min(limit / SEGMENTS_PER_RETENTION_BYTES, max));
  }

  static long millis(TopicSettingsOrBuilder topic) {
    boolean needsRolling = topic.getRetentionMillis() > 0 || TopicSetting.isCompacted(topic);
    return needsRolling ? millisFor(topic.getRetentionMillis()) : 0;
  }

  /** Returns the span of log time to delete at once, given a retention time or 0 for unlimited. */
  public static long millisFor(long retentionMillis) {
    long tenth = retentionMillis / SEGMENTS_PER_RETENTION_TIME;
    return retentionMillis == 0 ? DAY : Math.max(MIN_MILLIS, Math.min(tenth, DAY));
  }

  /** Returns the smaller limit, where 0 means unlimited. */
  public static long smallerLimit(long one, long other) {
    return one == 0 || (other != 0 && other < one) ? other : one;
  }
}
