package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;

/** Retention deleted records before they were read. Seek to {@link #logStartOffset} to continue. */
public final class RecordsLostException extends PartitionException {

  private static final long serialVersionUID = 1L;

  private final long position;
  private final long logStartOffset;
  private final long recordsLost;

  public RecordsLostException(
      TopicPartition partition, long position, long logStartOffset, long recordsLost) {
    super(
        ErrorCode.OFFSET_OUT_OF_RANGE,
        partition,
        "retention deleted %s records of %s from offset %s before they were read; seek to %s"
            .formatted(recordsLost, partition, position, logStartOffset),
        null);
    this.position = position;
    this.logStartOffset = logStartOffset;
    this.recordsLost = recordsLost;
  }

  public long position() {
    return position;
  }

  public long logStartOffset() {
    return logStartOffset;
  }

  public long recordsLost() {
    return recordsLost;
  }
}
