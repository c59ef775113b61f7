package io.millrace.tools.bench;

import io.millrace.inspect.Formats;
import io.millrace.protocol.topic.TopicSetting;

/**
 * One workload of {@code bench compare}. Its records have keys, and a consumer group reads them.
 *
 * @param rate records per second, or {@link #PEAK}
 * @param backlog the number of records to store and then read, or 0 to produce during the runs
 */
record Scenario(int rate, long backlog, int valueBytes, int partitions, int replicas, Fsync fsync) {
  static final int PEAK = 0;

  /** Which brokers fsync before the ack. */
  enum Fsync {
    off("no fsync"),
    on("fsync"),
    /** Each system has its default. */
    millrace("only Millrace fsyncs");

    private final String description;

    Fsync(String description) {
      this.description = description;
    }
  }

  /** Returns whether records are sent on a schedule. Only then is their latency measured. */
  boolean hasFixedRate() {
    return rate != PEAK;
  }

  /**
   * Returns the segment size and retention size for a fixed rate. It is a minute of a partition's
   * records, so that a run includes segment rolls and deletions.
   */
  long segmentBytes() {
    long perMinute = 60L * rate * valueBytes / partitions;
    return Math.max(
        TopicSetting.RETENTION_BYTES.range().min(),
        Math.min(TopicSetting.SEGMENT_BYTES.range().max(), perMinute));
  }

  @Override
  public String toString() {
    String load = rate == PEAK ? "peak" : Formats.count(rate) + "/s";
    return String.join(
        ", ",
        backlog > 0 ? "backlog" : load,
        Formats.bytes(valueBytes),
        Formats.count(partitions, "partition"),
        "keyed",
        fsync.description);
  }
}
