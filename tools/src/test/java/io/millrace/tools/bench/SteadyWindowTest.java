package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class SteadyWindowTest {
  private static long millis(long millis) {
    return TimeUnit.MILLISECONDS.toNanos(millis);
  }

  @Test
  void excludesWarmUp() {
    var window = new SteadyWindow(2);
    window.record(millis(5_000), millis(5_000), 1_000);
    window.record(millis(6_000), millis(6_000), 1_000);
    for (int i = 1; i <= 100; i++) {
      window.record(millis(6_000 + i * 10L), millis(i), 1_024);
    }

    var result = window.results();

    assertThat((long) result.get("records")).isEqualTo(100);
    assertThat((double) result.get("seconds")).isEqualTo(1.0);
    assertThat((double) result.get("recordsPerSecond")).isEqualTo(100.0);
    assertThat((double) result.get("mibPerSecond")).isCloseTo(100.0 / 1_024, within(1e-9));
    assertThat((double) result.get("p50Millis")).isCloseTo(50, within(0.1));
    assertThat((double) result.get("p99Millis")).isCloseTo(99, within(0.1));
    assertThat((double) result.get("maxMillis")).isCloseTo(100, within(0.1));
  }

  @Test
  void startsAtTheFirstSendWithoutWarmUp() {
    var window = new SteadyWindow(0);
    window.record(millis(100), millis(100), 1);
    window.record(millis(1_000), millis(10), 1);

    assertThat((double) window.results().get("seconds")).isEqualTo(1.0);
    assertThat((double) window.results().get("recordsPerSecond")).isEqualTo(2.0);
  }

  @Test
  void includesThePollInWhichTheWarmUpEnds() {
    var window = new SteadyWindow(1_000);
    for (int i = 0; i < 5_000; i++) {
      window.record(millis(2_000), millis(500), 1);
    }

    assertThat((double) window.results().get("recordsPerSecond")).isEqualTo(8_000.0);
  }

  @Test
  void reportsZeroDuringWarmUp() {
    var window = new SteadyWindow(10);
    window.record(1, 1, 1);

    var result = window.results();

    assertThat((long) result.get("records")).isZero();
    assertThat((double) result.get("recordsPerSecond")).isZero();
  }
}
