package io.millrace.tools.bench;

import java.util.Collection;

/**
 * Summary statistics of a small sample.
 *
 * @param p90 the 90th percentile by the nearest-rank method
 */
record Distribution(int count, double min, double median, double p90, double max) {
  static Distribution of(Collection<? extends Number> sample) {
    if (sample.isEmpty()) {
      throw new IllegalArgumentException("the sample is empty");
    }
    double[] sorted = sample.stream().mapToDouble(Number::doubleValue).sorted().toArray();
    int count = sorted.length;
    double median = (sorted[(count - 1) / 2] + sorted[count / 2]) / 2;
    double p90 = sorted[(int) Math.ceil(count * 90 / 100.0) - 1];
    return new Distribution(count, sorted[0], median, p90, sorted[count - 1]);
  }

  /** Converts nanoseconds to milliseconds, rounded to one decimal place. */
  static double millis(long nanos) {
    return Math.round(nanos / 1e5) / 10.0;
  }
}
