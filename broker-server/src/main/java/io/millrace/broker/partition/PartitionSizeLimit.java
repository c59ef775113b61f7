package io.millrace.broker.partition;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import java.util.function.LongSupplier;

/**
 * How many bytes a partition may hold, as its topic says. What is full takes no records; reading
 * and deleting go on, and it takes records again as soon as there is room.
 *
 * <p>Counted are the record batches in the leader's segments, without those that only wait to be
 * deleted, and what is proposed and not applied yet. What is written and not applied counts twice
 * for a moment, so the limit is never passed by a record. Entries of Raft and of groups come on
 * top: {@link RetentionPolicy} does not count them either, and could otherwise never make room for
 * them.
 *
 * <p>Threads: any.
 */
final class PartitionSizeLimit {

  private final PartitionId id;
  private final LongSupplier heldBytes;
  private volatile long maxBytes;

  /**
   * @param maxBytes 0 = any number
   * @param heldBytes of the log now
   */
  PartitionSizeLimit(PartitionId id, long maxBytes, LongSupplier heldBytes) {
    this.id = id;
    this.maxBytes = maxBytes;
    this.heldBytes = heldBytes;
  }

  void set(long newMaxBytes) {
    maxBytes = newMaxBytes;
  }

  /** Null if a batch fits. */
  ErrorInfo rejection(long pendingBytes, int batchBytes) {
    long max = maxBytes;
    if (max == 0) {
      return null;
    }
    long held = heldBytes.getAsLong();
    return held + pendingBytes + batchBytes <= max
        ? null
        : ErrorCode.PARTITION_FULL.toInfo(
            id
                + ": it holds "
                + (held + pendingBytes)
                + " bytes, a batch of "
                + batchBytes
                + " does not fit into the "
                + max
                + " that its topic allows");
  }
}
