package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LatencySeriesTest {

  private static final long SECOND = 1_000_000_000;

  @Test
  void keepsTheSlowestAckInTheStepInWhichItsRecordWasDue() {
    var series = new LatencySeries(10 * SECOND, Duration.ofSeconds(LatencySeries.STEPS));

    series.record(11 * SECOND, 3 * SECOND);
    series.record(11 * SECOND + 1, SECOND);
    series.record(1_000 * SECOND, SECOND);

    assertThat(series.millis().boxed())
        .startsWith(Double.NaN, 3_000.0, Double.NaN)
        .endsWith(1_000.0);
  }
}
