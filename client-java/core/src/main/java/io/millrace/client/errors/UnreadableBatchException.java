package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;

/**
 * A batch is still unreadable after being fetched again, for example because of a bad checksum or
 * the decompression limit. Seek to {@link #nextOffset} to skip it.
 */
public final class UnreadableBatchException extends PartitionException {

  private static final long serialVersionUID = 1L;

  private final long baseOffset;
  private final long nextOffset;

  public UnreadableBatchException(
      TopicPartition partition, long baseOffset, long nextOffset, Throwable cause) {
    super(
        ErrorCode.UNREADABLE_BATCH,
        partition,
        "cannot read the batch at offset %s of %s: %s. Seek to %s to skip it"
            .formatted(baseOffset, partition, cause.getMessage(), nextOffset),
        cause);
    this.baseOffset = baseOffset;
    this.nextOffset = nextOffset;
  }

  public long baseOffset() {
    return baseOffset;
  }

  public long nextOffset() {
    return nextOffset;
  }
}
