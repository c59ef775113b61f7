package io.millrace.protocol.topic;

/** Limits the ranges of records that a group has processed above its committed offset. */
public final class ProcessedRanges {

  /** The most ranges for one partition in a request or a response. More take several requests. */
  public static final int MAX_PER_MESSAGE = 1_000;

  /**
   * The most ranges that a partition keeps for a group. It drops the highest ones beyond that,
   * which causes redelivery but no loss. All replicas must use the same value.
   */
  public static final int MAX_STORED = 250_000;

  private ProcessedRanges() {}
}
