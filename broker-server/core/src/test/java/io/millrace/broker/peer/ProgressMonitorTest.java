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

  private void respondFor(int ticks, long roundTripMillis) {
    for (int tick = 0; tick < ticks; tick++) {
      monitor.progressed();
      monitor.keepAliveReturned(roundTripMillis, false);
      monitor.tick(true);
    }
  }

  @Test
  void queueStandsUntilOneKeepAliveIsQuick() {
    respondFor(5, 1);
    respondFor(10, 2000);
    assertThat(monitor.queuedMillis()).isEqualTo(10 * ProgressMonitor.TICK_MILLIS);

    respondFor(1, 20);
    assertThat(monitor.queuedMillis()).isZero();
  }

  @Test
  void distanceIsNoQueue() {
    respondFor(10, 80);
    assertThat(monitor.queuedMillis()).isZero();

    monitor.keepAliveReturned(300, true); // The route has changed.
    respondFor(10, 300);
    assertThat(monitor.queuedMillis()).isZero();
  }

  @Test
  void pausedPeerShowsNoQueue() {
    respondFor(5, 1);
    stallsIn(SILENT_TICKS - 1, true);
    respondFor(1, 5000);

    assertThat(monitor.queuedMillis()).isLessThan(UplinkMonitor.REPORT_AFTER_MILLIS);
  }

  @Test
  void silenceCountsOnlyWhileAResponseIsAwaited() {
    assertThat(stallsIn(SILENT_TICKS, true)).isZero();
    assertThat(stallsIn(10, false)).isZero();
    assertThat(stallsIn(SILENT_TICKS, true)).isZero();
  }
}
