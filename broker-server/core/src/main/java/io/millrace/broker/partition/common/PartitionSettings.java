package io.millrace.broker.partition.common;

import io.millrace.broker.partition.Partition;

/**
 * The limits of a partition.
 *
 * @param maxRecordBytes the maximum size of a record, including its key and headers
 * @param maxPendingBytes the maximum size of the batches that are not yet both applied and written
 *     locally. A single larger batch is still accepted.
 * @param maxPendingEntries the same limit in entries. It must be below the size of Raft's queue.
 * @param producerExpiryMillis how long an idle producer is remembered, in log time
 * @param maxPartitionBytes the initial value for {@link Partition#setMaxBytes}
 */
public record PartitionSettings(
    int maxRecordBytes,
    long maxPendingBytes,
    int maxPendingEntries,
    long producerExpiryMillis,
    long maxPartitionBytes) {

  public static final long DEFAULT_MAX_PENDING_BYTES = 32L * 1024 * 1024;
  public static final int DEFAULT_MAX_PENDING_ENTRIES = 512;
  public static final long DEFAULT_PRODUCER_EXPIRY_MILLIS = 24 * 60 * 60 * 1000L;

  private static final long EARLY_PRODUCER_EXPIRY_MILLIS = 60 * 60 * 1000L;
  private static final long PRODUCER_GRACE_MILLIS = 5 * 60 * 1000L;

  /** A TIME and a PRODUCER_EXPIRE entry may precede a batch. */
  public static final int MIN_PENDING_ENTRIES = 3;

  public static PartitionSettings of(int maxRecordBytes, long maxPartitionBytes) {
    return new PartitionSettings(
        maxRecordBytes,
        DEFAULT_MAX_PENDING_BYTES,
        DEFAULT_MAX_PENDING_ENTRIES,
        DEFAULT_PRODUCER_EXPIRY_MILLIS,
        maxPartitionBytes);
  }

  /**
   * Returns the grace period in which no producer expires. It starts when the replica first becomes
   * the leader after a restart.
   */
  public long producerGraceMillis() {
    return Math.min(producerExpiryMillis, PRODUCER_GRACE_MILLIS);
  }

  /**
   * Returns how long a producer may stay idle. While memory is scarce, producers expire after an
   * hour, so that short-lived ones cannot exhaust it. See docs/decisions/0011-producer-expiry.md.
   */
  public long producerIdleMillis(boolean memoryIsScarce) {
    return memoryIsScarce
        ? Math.min(producerExpiryMillis, EARLY_PRODUCER_EXPIRY_MILLIS)
        : producerExpiryMillis;
  }
}
