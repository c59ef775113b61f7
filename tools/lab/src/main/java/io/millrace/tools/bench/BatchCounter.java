package io.millrace.tools.bench;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Counts a producer's batches by the order of its acks, in the same way for every client. The acks
 * of a batch arrive together, so a new batch begins where the partition changes. That is accurate
 * only if the records are spread over many partitions.
 */
final class BatchCounter {
  static final int MIN_PARTITIONS = 10;

  private int lastPartition = -1;
  private final AtomicLong batches = new AtomicLong();

  /** Called on the client's one thread for callbacks. */
  void acked(int partition) {
    if (partition != lastPartition) {
      lastPartition = partition;
      batches.incrementAndGet();
    }
  }

  long batches() {
    return batches.get();
  }
}
