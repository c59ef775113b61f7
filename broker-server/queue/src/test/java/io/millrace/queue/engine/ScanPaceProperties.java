package io.millrace.queue.engine;

import static org.assertj.core.api.Assertions.assertThat;

import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

class ScanPaceProperties {

  @Property(tries = 100)
  void stepsSettleAtAFewMillisecondsWhateverARecordHasCostBefore(
      @ForAll @IntRange(min = 1, max = 1_000) int earlierMicros,
      @ForAll @IntRange(min = 1, max = 60) int micros) {
    var pace = new ScanPace();
    for (int step = 0; step < 20; step++) {
      pace.stepEnded(pace.records(), pace.records() * (step < 10 ? earlierMicros : micros) / 1_000);
    }
    assertThat(pace.records() * micros).isBetween(2_000, 6_000);
  }
}
