package io.millrace.client.consumer;

/** What to do when retention has deleted records that were not read yet. */
public enum DataLossPolicy {
  /** Stop the partition with a {@link io.millrace.client.errors.RecordsLostException}. */
  FAIL,
  /** Log and count the lost records, then continue at the log start offset. */
  SKIP
}
