package io.millrace.broker.log;

import io.millrace.broker.log.segment.LogSegment;
import java.util.Objects;

/**
 * The settings of one log.
 *
 * @param fsyncIntervalMillis the period for {@link FsyncPolicy#INTERVAL}; the log's owner runs the
 *     timer
 * @param segmentBytes the size at which a segment rolls; a larger batch gets its own segment
 * @param segmentMillis the age in log time at which a segment with records rolls; 0 for never
 */
public record LogConfig(
    FsyncPolicy fsync, int fsyncIntervalMillis, long segmentBytes, long segmentMillis) {

  public static final long DEFAULT_SEGMENT_BYTES = 256L << 20;
  public static final long MIN_SEGMENT_BYTES = 1 << 10;

  public static final long MAX_SEGMENT_BYTES = LogSegment.MAX_BYTES;

  public LogConfig {
    Objects.requireNonNull(fsync, "fsync");
    if (segmentBytes < MIN_SEGMENT_BYTES || segmentBytes > MAX_SEGMENT_BYTES) {
      throw new IllegalArgumentException(
          "segmentBytes is %s, must be from %s to %s"
              .formatted(segmentBytes, MIN_SEGMENT_BYTES, MAX_SEGMENT_BYTES));
    }
    if (segmentMillis < 0) {
      throw new IllegalArgumentException(
          "segmentMillis is " + segmentMillis + ", must not be negative");
    }
    if (fsync == FsyncPolicy.INTERVAL && fsyncIntervalMillis <= 0) {
      throw new IllegalArgumentException(
          "fsyncIntervalMillis is " + fsyncIntervalMillis + ", must be positive");
    }
  }

  /** Creates a configuration whose segments roll only by size. */
  public LogConfig(FsyncPolicy fsync, int fsyncIntervalMillis, long segmentBytes) {
    this(fsync, fsyncIntervalMillis, segmentBytes, 0);
  }

  public LogConfig withFsync(FsyncPolicy policy, int intervalMillis) {
    return new LogConfig(policy, intervalMillis, segmentBytes, segmentMillis);
  }
}
