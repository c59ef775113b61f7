package io.millrace.client.consumer;

import io.millrace.common.TopicPartition;

/**
 * Receives changes to a group member's assignment. Each {@link #onAssigned} is followed by exactly
 * one {@link #onReleased} or {@link #onLost} for that partition.
 *
 * <p>Except for {@link #onRevoked}, methods run in order on the client's callback thread and must
 * not block on the client.
 */
public interface RebalanceListener {

  /**
   * Called when the member has claimed a partition and will consume it from {@code offset}. No
   * record of the partition is delivered before this returns, so it may load state or seek.
   */
  default void onAssigned(TopicPartition partition, long offset) {}

  /**
   * Called before the member gives up a partition in a rebalance or a close. This is the time to
   * flush what the application has buffered, and to {@linkplain GroupMember#ack acknowledge} it.
   * The member delivers no more of the partition's records, and its handlers have finished with
   * them. The partition moves when this method has returned and all of its records are
   * acknowledged, or at the {@linkplain ConsumerConfig.Builder#releaseTimeout release timeout}.
   *
   * <p>A {@link Consumer} calls it within {@code poll} or {@code close}, on that thread. A {@link
   * Subscription} calls it on a thread of its own, while handlers may be running for other
   * partitions. It may block, for example in {@link GroupMember#commit}; the member takes no
   * further records meanwhile. If it throws, that is logged, and the unacknowledged records are
   * redelivered.
   *
   * <p>A member that is fenced or has failed gets no such notice, only {@link #onLost}. That can
   * also happen while this method runs.
   */
  default void onRevoked(TopicPartition partition) {}

  /** Called when the member has committed all processed records and released the partition. */
  default void onReleased(TopicPartition partition) {}

  /** Called when the member has lost a partition. Uncommitted records will be redelivered. */
  default void onLost(TopicPartition partition) {}

  /** Called under {@link DataLossPolicy#SKIP} when retention has deleted unprocessed records. */
  default void onRecordsLost(TopicPartition partition, long records) {}
}
