package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;

/**
 * How much a consumer holds at once.
 *
 * @param records handed over and not processed, at most, over all partitions of this consumer;
 *     queued ones included. At least as many as workers, or some of them have nothing to do
 * @param perPartition the same for one partition; 0 = no cap of its own
 * @param bytes fetched and not handed over, as fetched (compressed), plus one batch per broker
 * @param maxPollRecords that one poll returns, at most
 */
public record Prefetch(int records, int perPartition, long bytes, int maxPollRecords) {

  public static final int DEFAULT_RECORDS = 1_000;
  public static final long DEFAULT_BYTES = 32L << 20;
  public static final int DEFAULT_MAX_POLL_RECORDS = 500;

  public Prefetch {
    Checks.atLeast("prefetch records", records, 1);
    Checks.atLeast("prefetch per partition", perPartition, 0);
    Checks.atLeast("prefetch bytes", bytes, 1);
    Checks.between("maxPollRecords", maxPollRecords, 1, records);
  }

  public static Prefetch of(int records) {
    return new Prefetch(
        records, 0, DEFAULT_BYTES, Math.max(1, Math.min(records, DEFAULT_MAX_POLL_RECORDS)));
  }

  public Prefetch withPerPartition(int perPartition) {
    return new Prefetch(records, perPartition, bytes, maxPollRecords);
  }

  public Prefetch withBytes(long bytes) {
    return new Prefetch(records, perPartition, bytes, maxPollRecords);
  }

  public Prefetch withMaxPollRecords(int maxPollRecords) {
    return new Prefetch(records, perPartition, bytes, maxPollRecords);
  }
}
