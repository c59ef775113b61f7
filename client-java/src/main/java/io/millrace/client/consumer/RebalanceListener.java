package io.millrace.client.consumer;

import io.millrace.common.TopicPartition;

/**
 * Told which partitions a consumer works on: of each its beginning, and then one end, given back or
 * taken away. On the client's callback thread: it must not wait for the client.
 */
public interface RebalanceListener {

  /**
   * The partition is claimed.
   *
   * @param offset where the group goes on
   */
  default void onAssigned(TopicPartition partition, long offset) {}

  /** It was given back in good order: everything processed is stored. */
  default void onReleased(TopicPartition partition) {}

  /** It was taken away; what is done with its records from now on will not be stored. */
  default void onLost(TopicPartition partition) {}

  /**
   * Retention took records before the group had processed them; with {@link DataLossPolicy#SKIP}.
   */
  default void onRecordsLost(TopicPartition partition, long records) {}
}
