package io.millrace.client.consumer;

/** Which records a handler gets one after the other, in their order. */
public enum Ordering {
  /** Those of a topic with the same key. Records without a key wait for nothing. */
  KEY,
  /** Those of a partition. More workers than partitions are of no use then. */
  PARTITION,
  /** None. */
  NONE
}
