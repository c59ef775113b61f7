package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class FsyncMonitorTest {

  private long now;
  private final FsyncMonitor monitor = new FsyncMonitor(() -> now);

  private boolean isSlowAfter(int fsyncs, long millisEach) {
    for (int i = 0; i < fsyncs; i++) {
      now += TimeUnit.MILLISECONDS.toNanos(millisEach);
      monitor.record(TimeUnit.MILLISECONDS.toNanos(millisEach));
    }
    return monitor.isSlow();
  }

  @Test
  void diskIsSlowOnlyWhileEveryFsyncHasBeenSlowForSeconds() {
    assertThat(isSlowAfter(1, 8000)).as("one stall").isFalse();
    assertThat(isSlowAfter(100, 100)).isFalse();
    assertThat(isSlowAfter(10, 1000)).isTrue();
    assertThat(isSlowAfter(1, 5)).isFalse();

    assertThat(isSlowAfter(10, 1000)).isTrue();
    now += TimeUnit.MINUTES.toNanos(1);
    assertThat(monitor.isSlow()).as("an idle disk").isFalse();
    assertThat(isSlowAfter(1, 1000)).isFalse();
  }
}
