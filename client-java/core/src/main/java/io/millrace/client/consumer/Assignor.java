package io.millrace.client.consumer;

/** The strategy that the coordinator uses to divide partitions among the members of a group. */
public enum Assignor {
  /**
   * The default. Gives partition n of all topics to the same member, so that it can join topics
   * with equal partition counts by key. Within that rule, it balances the partitions and moves few
   * of them in a rebalance.
   *
   * <p>No more members get work than the largest topic has partitions. For many small topics that
   * are not joined, use {@link #UNIFORM}.
   *
   * <p>If the members' subscriptions differ, only topics with the same subscribers stay together.
   */
  STICKY,
  /** Assigns consecutive partitions of each topic, which keeps co-partitioned topics together. */
  RANGE,
  /**
   * Balances the partitions without regard to their numbers, and moves as few as possible in a
   * rebalance (KIP-54). Equal keys of two topics can go to different members.
   */
  UNIFORM
}
