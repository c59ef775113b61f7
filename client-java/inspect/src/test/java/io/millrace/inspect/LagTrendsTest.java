package io.millrace.inspect;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.inspect.LagTrends.Lag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LagTrendsTest {

  private long nowMillis;
  private final LagTrends trends = new LagTrends(() -> nowMillis);

  private String explain(long lag, Long written) {
    return trends.explain("billing", new Lag(lag, 60_000, true, written));
  }

  /** The first sample has a lag of 1,000, and nothing written. The second is 10 s later. */
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "1900 | 1000 | producers write 100/s and the group finishes 10/s, so the lag grows by 90/s",
        "1000 | 1000 | the lag stays",
        "500  | 0    | catching up, done in about 10.0 s",
        "1200 | 200  | its consumer has stopped polling",
        "1000 | 0    | its consumer has stopped polling",
        "5000 | 0    | moved back",
        "1900 |      | measuring the rates",
        "0    | 1000 | up to date"
      })
  void comparesTwoSamples(long lag, Long written, String text) {
    assertThat(explain(1000, 0L)).isEqualTo(LagTrends.MEASURING);
    nowMillis += 10_000;
    assertThat(explain(lag, written)).contains(text);
  }

  @Test
  void forgetsOldSamples() {
    for (int second = 0; second < 100; second++) {
      explain(1000 + Math.min(second, 60), 1000L * second);
      nowMillis += 1000;
    }
    assertThat(explain(1060, 100_000L)).endsWith("the lag stays");
    nowMillis += 60_000;
    assertThat(explain(1060, 100_000L)).isEqualTo(LagTrends.MEASURING);
  }
}
