package io.millrace.tools.bench;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;

/** The slowest ack in each of a fixed number of equal steps of a run. Thread-safe. */
final class LatencySeries {

  static final int STEPS = 240;

  private final AtomicLongArray slowestNanos = new AtomicLongArray(STEPS);
  private final long startNanos;
  private final long stepNanos;

  LatencySeries(long startNanos, Duration duration) {
    this.startNanos = startNanos;
    this.stepNanos = Math.max(1, duration.toNanos() / STEPS);
  }

  /** Counts an ack in the step in which its record was due. */
  void record(long dueNanos, long latencyNanos) {
    int step = (int) Math.max(0, Math.min(STEPS - 1, (dueNanos - startNanos) / stepNanos));
    slowestNanos.accumulateAndGet(step, latencyNanos, Math::max);
  }

  /** Returns the latency of each step, or NaN if no record was due in it. */
  DoubleStream millis() {
    return IntStream.range(0, STEPS)
        .mapToLong(slowestNanos::get)
        .mapToDouble(nanos -> nanos == 0 ? Double.NaN : nanos / 1e6);
  }
}
