package io.millrace.tools.bench;

import java.util.LinkedHashMap;
import java.util.Map;
import org.HdrHistogram.Histogram;

/**
 * Measures throughput and latency after a warm-up, which excludes JIT compilation and connection
 * setup. The window runs from the last warm-up record to the last record. Thread-safe.
 */
final class SteadyWindow {
  private final long warmUpRecords;
  private final Histogram latencyMicros = new Histogram(3);
  private long count;
  private long bytes;
  private long startNanos;
  private long lengthNanos;

  SteadyWindow(long warmUpRecords) {
    this.warmUpRecords = warmUpRecords;
  }

  synchronized void record(long nowNanos, long latencyNanos, long recordBytes) {
    count++;
    if (count <= warmUpRecords) {
      startNanos = nowNanos;
      return;
    }
    // If the warm-up ends within a poll, the window must include the time of that poll.
    if (count == 1 || nowNanos == startNanos) {
      startNanos = nowNanos - latencyNanos;
    }
    bytes += recordBytes;
    lengthNanos = Math.max(lengthNanos, nowNanos - startNanos);
    latencyMicros.recordValue(Math.max(0, latencyNanos) / 1_000);
  }

  /** Returns the number of records so far, including the warm-up. */
  synchronized long count() {
    return count;
  }

  synchronized Map<String, Object> results() {
    long records = latencyMicros.getTotalCount();
    double seconds = Math.max(lengthNanos, 1) / 1e9;
    var fields = new LinkedHashMap<String, Object>();
    fields.put("warmUpRecords", count - records);
    fields.put("records", records);
    fields.put("seconds", lengthNanos / 1e9);
    fields.put("recordsPerSecond", records / seconds);
    fields.put("mibPerSecond", bytes / seconds / (1 << 20));
    fields.put("p50Millis", latencyMicros.getValueAtPercentile(50) / 1e3);
    fields.put("p95Millis", latencyMicros.getValueAtPercentile(95) / 1e3);
    fields.put("p99Millis", latencyMicros.getValueAtPercentile(99) / 1e3);
    fields.put("p999Millis", latencyMicros.getValueAtPercentile(99.9) / 1e3);
    fields.put("maxMillis", latencyMicros.getMaxValue() / 1e3);
    return fields;
  }
}
