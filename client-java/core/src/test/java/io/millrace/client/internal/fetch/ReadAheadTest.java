package io.millrace.client.internal.fetch;

import static io.millrace.client.internal.fetch.ReadAhead.PERIOD_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.Prefetch;
import org.junit.jupiter.api.Test;

class ReadAheadTest {
  @Test
  void windowFollowsTheSpeedOfTheApplication() {
    var readAhead = new ReadAhead(Prefetch.of(1000));
    readAhead.delivered(1000, 0);
    assertThat(readAhead.factor(0)).isEqualTo(1);
    readAhead.delivered(29_000, 1);
    assertThat(readAhead.factor(1)).isEqualTo(30);
    readAhead.delivered(5000, PERIOD_NANOS);
    assertThat(readAhead.factor(PERIOD_NANOS)).isEqualTo(30);
    readAhead.delivered(2000, 2 * PERIOD_NANOS);
    assertThat(readAhead.factor(2 * PERIOD_NANOS)).isEqualTo(5);
    assertThat(readAhead.factor(4 * PERIOD_NANOS)).isEqualTo(1);
  }

  @Test
  void lowerLimitTurnsItOff() {
    var readAhead = new ReadAhead(Prefetch.of(999));
    readAhead.delivered(30_000, 0);
    assertThat(readAhead.factor(0)).isEqualTo(1);
  }
}
