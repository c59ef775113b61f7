package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;

/** The read position is beyond the end of the log. */
public final class OffsetOutOfRangeException extends PartitionException {

  private static final long serialVersionUID = 1L;

  private final long position;
  private final long logStartOffset;
  private final long highWatermark;

  public OffsetOutOfRangeException(
      TopicPartition partition, long position, long logStartOffset, long highWatermark) {
    super(
        ErrorCode.OFFSET_OUT_OF_RANGE,
        partition,
        "position %s of %s is out of range; seek to an offset from %s to %s"
            .formatted(position, partition, logStartOffset, highWatermark),
        null);
    this.position = position;
    this.logStartOffset = logStartOffset;
    this.highWatermark = highWatermark;
  }

  public long position() {
    return position;
  }

  public long logStartOffset() {
    return logStartOffset;
  }

  public long highWatermark() {
    return highWatermark;
  }
}
