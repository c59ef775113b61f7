package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;

/**
 * Records that were already read have been truncated from the log. This can happen after a power
 * loss if the topic's fsync policy is {@code interval} or {@code os}. Offsets from {@link #first}
 * on may now hold different records. Undo the effects of the lost records if necessary, then seek
 * there.
 */
public final class LogTruncatedException extends PartitionException {

  private static final long serialVersionUID = 1L;

  private final long first;
  private final long end;

  public LogTruncatedException(TopicPartition partition, long first, long end) {
    super(
        ErrorCode.LOG_TRUNCATED,
        partition,
        "offsets %s to %s (exclusive) of %s were truncated after being read; seek to %s"
            .formatted(first, end, partition, first),
        null);
    this.first = first;
    this.end = end;
  }

  public long first() {
    return first;
  }

  public long end() {
    return end;
  }
}
