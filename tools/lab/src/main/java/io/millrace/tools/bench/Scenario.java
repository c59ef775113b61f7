package io.millrace.tools.bench;

import io.millrace.inspect.Formats;

/**
 * One workload of {@code bench compare}.
 *
 * @param rate records per second, or {@link #PEAK}
 * @param backlog the number of records to store and then read, or 0 to produce during the runs
 * @param consumed whether a consumer group reads the records
 * @param transactions the number of transactional producers, or 0 for one plain producer
 */
record Scenario(
    int rate,
    long backlog,
    int valueBytes,
    int partitions,
    int replicas,
    boolean keyed,
    boolean fsync,
    boolean consumed,
    int transactions) {
  static final int PEAK = 0;

  @Override
  public String toString() {
    String load = rate == PEAK ? "peak" : Formats.count(rate) + "/s";
    if (transactions > 0) {
      load = Formats.count(transactions, "transactional producer");
    }
    return String.join(
        ", ",
        backlog > 0 ? "backlog" : load,
        Formats.bytes(valueBytes),
        Formats.count(partitions, "partition"),
        keyed ? "keyed" : "keyless",
        (fsync ? "fsync" : "no fsync") + (consumed ? "" : ", producer only"));
  }
}
