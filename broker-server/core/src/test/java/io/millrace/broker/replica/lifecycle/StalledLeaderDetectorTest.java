package io.millrace.broker.replica.lifecycle;

import static io.millrace.broker.replica.lifecycle.StalledLeaderDetector.TIMEOUT_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StalledLeaderDetectorTest {

  private final StalledLeaderDetector leaders = new StalledLeaderDetector();

  @Test
  void stepsDownAfterTimeoutWithoutProgress() {
    assertThat(leaders.shouldStepDown("a", true, 7, 0)).isFalse();
    assertThat(leaders.shouldStepDown("b", true, 7, TIMEOUT_NANOS - 1)).isFalse();
    assertThat(leaders.shouldStepDown("a", true, 7, TIMEOUT_NANOS - 1)).isFalse();
    assertThat(leaders.shouldStepDown("a", true, 7, TIMEOUT_NANOS)).isTrue();
  }

  @Test
  void keepsLeaderThatMakesProgress() {
    for (int i = 0; i < 10; i++) {
      assertThat(leaders.shouldStepDown("a", true, i, i * TIMEOUT_NANOS)).isFalse();
    }
    assertThat(leaders.shouldStepDown("a", false, 9, 20 * TIMEOUT_NANOS)).isFalse();
  }

  /** Frequent restarts would disrupt readers when no other replica can lead either. */
  @Test
  void backsOffIfSteppingDownDoesNotHelp() {
    int times = 0;
    for (int second = 0; second < 3600; second++) {
      times += leaders.shouldStepDown("a", true, 7, second * 1_000_000_000L) ? 1 : 0;
    }
    assertThat(times).isBetween(5, 20);
  }
}
