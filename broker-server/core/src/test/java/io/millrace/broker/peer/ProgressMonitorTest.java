package io.millrace.broker.peer;

import static io.millrace.broker.peer.ProgressMonitor.SILENT_TICKS;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ProgressMonitorTest {

  private final ProgressMonitor monitor = new ProgressMonitor();

  private long stallsIn(int ticks, boolean awaitsResponse) {
    return IntStream.range(0, ticks).filter(tick -> monitor.tick(awaitsResponse)).count();
  }

  @Test
  void reportsEachSilentPeriodOnce() {
    for (int period = 0; period < 2; period++) {
      assertThat(stallsIn(SILENT_TICKS, true)).isZero();
      assertThat(stallsIn(1, true)).isOne();
    }
  }

  @Test
  void waitsForeverWhileThereIsProgress() {
    for (int period = 0; period < 10; period++) {
      assertThat(stallsIn(SILENT_TICKS, true)).isZero();
      monitor.progressed();
    }
  }

  @Test
  void silenceCountsOnlyWhileAResponseIsAwaited() {
    assertThat(stallsIn(SILENT_TICKS, true)).isZero();
    assertThat(stallsIn(10, false)).isZero();
    assertThat(stallsIn(SILENT_TICKS, true)).isZero();
  }
}
