package io.millrace.tools.cli;

import io.millrace.inspect.Formats;
import java.time.Duration;

/** Measures the time elapsed since a {@link System#nanoTime} reading. */
public record Stopwatch(long startNanos) {
  public static Stopwatch start() {
    return new Stopwatch(System.nanoTime());
  }

  public long nanos() {
    return System.nanoTime() - startNanos;
  }

  public double seconds() {
    return nanos() / 1e9;
  }

  public boolean hasElapsed(Duration duration) {
    return nanos() >= duration.toNanos();
  }

  /** Returns the average rate per second of {@code count} events since the start. */
  public long rate(long count) {
    return Math.round(count / Math.max(seconds(), 1e-3));
  }

  /** Returns the elapsed time for display, such as "1.5 s". */
  @Override
  public String toString() {
    return Formats.millis(nanos() / 1_000_000);
  }
}
