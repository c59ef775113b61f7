package io.millrace.broker.raft.flow;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.RateThrottler;
import org.junit.jupiter.api.Test;

class CatchUpRateTest {
  private static final long SECOND = 1_000_000_000;
  private static final int FLOOR = 1 << 20;

  private long now;

  private CatchUpRate newRate(boolean adaptive) {
    return new CatchUpRate(new RateThrottler(FLOOR, () -> now, null), adaptive, () -> now);
  }

  /** Returns how long the floor's bytes of one second take now. */
  private long nanosForFloor(CatchUpRate rate) {
    long before = rate.reserve(FLOOR);
    return rate.reserve(0) - before;
  }

  @Test
  void doublesEachSecondUntilAnAckIsSlow() {
    CatchUpRate rate = newRate(true);
    now += 3 * SECOND;
    rate.acknowledged(now - CatchUpRate.PROMPT_NANOS);
    assertThat(nanosForFloor(rate)).isEqualTo(SECOND / 8);
    rate.acknowledged(now - CatchUpRate.PROMPT_NANOS - 1);
    assertThat(nanosForFloor(rate)).isEqualTo(SECOND);
  }

  @Test
  void rateOfTheOperatorIsNeverExceeded() {
    CatchUpRate rate = newRate(false);
    now += 60 * SECOND;
    assertThat(nanosForFloor(rate)).isEqualTo(SECOND);
  }
}
