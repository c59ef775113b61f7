package io.millrace.client.consumer;

/** The strategy that the coordinator uses to divide partitions among the members of a group. */
public enum Assignor {
  /** Balances the partitions and moves as few as possible in a rebalance (KIP-54). */
  STICKY,
  /** Assigns consecutive partitions of each topic, which keeps co-partitioned topics together. */
  RANGE,
  /** Balances the partitions without regard to their current owners. */
  UNIFORM
}
