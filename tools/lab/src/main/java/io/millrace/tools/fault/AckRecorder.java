package io.millrace.tools.fault;

import java.util.HashMap;
import java.util.Map;
import org.HdrHistogram.Histogram;

/**
 * Records ack latencies and the longest gaps between acks, which show how long an outage lasted.
 *
 * <p>Gaps are measured from the first ack on, so client startup is not counted. The longest gap of
 * a single partition is never shorter than the longest gap overall. All times are {@link
 * System#nanoTime} readings. Thread-safe.
 */
public final class AckRecorder {
  /**
   * A period without acks.
   *
   * @param partition null if the gap applies to the whole topic
   */
  public record Gap(Integer partition, long startNanos, long nanos) {
    private static final Gap NONE = new Gap(null, 0, 0);

    public long millis() {
      return nanos / 1_000_000;
    }

    private Gap orLonger(Integer otherPartition, long from, long to) {
      return to - from > nanos ? new Gap(otherPartition, from, to - from) : this;
    }
  }

  private final Histogram latencyMicros = new Histogram(3);
  private final Map<Integer, Long> lastAckByPartition = new HashMap<>();
  private long firstAck;
  private long lastAck;
  private Gap longestGap = Gap.NONE;
  private Gap longestPartitionGap = Gap.NONE;

  synchronized void acked(int partition, long sentNanos, long now) {
    if (lastAckByPartition.isEmpty()) {
      firstAck = now;
      lastAck = now;
    }
    latencyMicros.recordValue((now - sentNanos) / 1_000);
    extendGaps(partition, now);
    lastAck = now;
    lastAckByPartition.put(partition, now);
  }

  /** Counts the time since the last acks as a gap, although no ack has ended it. */
  synchronized void stillWaiting(long now) {
    lastAckByPartition.keySet().forEach(partition -> extendGaps(partition, now));
  }

  private void extendGaps(int partition, long now) {
    long previous = lastAckByPartition.getOrDefault(partition, firstAck);
    longestGap = longestGap.orLonger(null, lastAck, now);
    longestPartitionGap = longestPartitionGap.orLonger(partition, previous, now);
  }

  /** Forgets the finished gaps and returns the longest. The current gap still counts in full. */
  public synchronized Gap resetGaps() {
    Gap longest = longestGap;
    longestGap = Gap.NONE;
    longestPartitionGap = Gap.NONE;
    return longest;
  }

  public synchronized Gap longestGap() {
    return longestGap;
  }

  synchronized Gap longestPartitionGap() {
    return longestPartitionGap;
  }

  public synchronized boolean ackedSince(long nanos) {
    return !lastAckByPartition.isEmpty() && lastAck - nanos >= 0;
  }

  /** Returns a percentile (0 to 100) of the time from send to ack. */
  public synchronized double latencyMillis(double percentile) {
    return latencyMicros.getValueAtPercentile(percentile) / 1e3;
  }
}
