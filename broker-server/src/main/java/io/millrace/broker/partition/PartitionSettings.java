package io.millrace.broker.partition;

import io.millrace.protocol.batch.BatchValidator;

/**
 * What a partition is told by its topic and its broker.
 *
 * @param maxRecordBytes largest record of the topic with its key and headers; {@link
 *     #maxBatchBytes} follows from it
 * @param fsync what a receipt of this topic promises; copied into every receipt
 * @param maxPendingBytes batches proposed and not yet both applied and written by the leader; more
 *     are THROTTLED. One batch is always let in
 * @param maxPendingEntries the same in entries; below the ring size of the Raft group, which would
 *     otherwise reject one batch and take the next
 * @param producerExpiryMillis a producer that stored nothing for this long, in log time, is
 *     forgotten; longer than any delivery timeout, or a late retry could be stored twice
 * @param maxProducers producers remembered; more new ones are THROTTLED
 * @param maxPartitionBytes held at most when the partition starts, 0 = any number; later changes
 *     come by {@link Partition#setMaxBytes}
 */
public record PartitionSettings(
    int maxRecordBytes,
    long maxPendingBytes,
    int maxPendingEntries,
    long producerExpiryMillis,
    int maxProducers,
    long maxPartitionBytes) {

  public static final long DEFAULT_MAX_PENDING_BYTES = 32L * 1024 * 1024;
  public static final int DEFAULT_MAX_PENDING_ENTRIES = 512;
  public static final long DEFAULT_PRODUCER_EXPIRY_MILLIS = 24 * 60 * 60 * 1000L;
  public static final int DEFAULT_MAX_PRODUCERS = 100_000;

  private static final long EARLY_PRODUCER_EXPIRY_MILLIS = 60 * 60 * 1000L;

  /** A batch may need a TIME and a PRODUCER_EXPIRE entry in front of it. */
  static final int MIN_PENDING_ENTRIES = 3;

  /** Largest batch, header included. */
  int maxBatchBytes() {
    return maxRecordBytes + BatchValidator.OVERHEAD_BYTES;
  }

  public static PartitionSettings of(int maxRecordBytes, long maxPartitionBytes) {
    return new PartitionSettings(
        maxRecordBytes,
        DEFAULT_MAX_PENDING_BYTES,
        DEFAULT_MAX_PENDING_ENTRIES,
        DEFAULT_PRODUCER_EXPIRY_MILLIS,
        DEFAULT_MAX_PRODUCERS,
        maxPartitionBytes);
  }

  /**
   * Returns how long a producer may stay idle. Once the table is half full, producers expire after
   * an hour, so that short-lived ones cannot fill it. See docs/decisions/0011-producer-expiry.md.
   */
  long producerIdleMillis(int producerCount) {
    return producerCount > maxProducers / 2
        ? Math.min(producerExpiryMillis, EARLY_PRODUCER_EXPIRY_MILLIS)
        : producerExpiryMillis;
  }
}
