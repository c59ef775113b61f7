package io.millrace.client.consumer;

import io.millrace.common.TopicPartition;

/**
 * Receives changes to a group member's assignment. Each {@link #onAssigned} is followed by exactly
 * one {@link #onReleased} or {@link #onLost} for that partition.
 *
 * <p>Methods run in order on the client's callback thread and must not block on the client.
 */
public interface RebalanceListener {

  /** Called when the member has claimed a partition and will consume it from {@code offset}. */
  default void onAssigned(TopicPartition partition, long offset) {}

  /** Called when the member has committed all processed records and released the partition. */
  default void onReleased(TopicPartition partition) {}

  /** Called when the member has lost a partition. Uncommitted records will be redelivered. */
  default void onLost(TopicPartition partition) {}

  /** Called under {@link DataLossPolicy#SKIP} when retention has deleted unprocessed records. */
  default void onRecordsLost(TopicPartition partition, long records) {}
}
