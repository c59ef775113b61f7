package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Broker 1 observes its connections to brokers 2 and 3. */
class SaturatedUplinksTest {

  private static final long MINUTE = 60_000;

  private long now = -100_000;
  private final SaturatedUplinks saturated = new SaturatedUplinks(1, () -> now);

  private void queuesHaveStood(long millis) {
    saturated.observe(2, millis);
    saturated.observe(3, millis);
  }

  /** Saturates the uplink briefly, and returns for how many minutes it then counts as saturated. */
  private int minutesReported(boolean handsOver) {
    queuesHaveStood(5000);
    if (handsOver) {
      saturated.handedOver();
    }
    queuesHaveStood(0);
    assertThat(saturated.shouldHandOver()).isFalse();
    int minutes = 0;
    for (; saturated.contains(1); minutes++) {
      now += MINUTE;
    }
    return minutes;
  }

  @Test
  void queueTowardsOnePeerIsThatPeersFault() {
    saturated.observe(2, 0);
    saturated.observe(3, MINUTE);

    assertThat(saturated.contains(1)).isFalse();
    assertThat(saturated.shouldHandOver()).isFalse();
  }

  @Test
  void peersLearnOfASaturatedUplinkBeforeTheyGetItsPartitions() {
    queuesHaveStood(2000);
    assertThat(saturated.contains(1)).isFalse();

    queuesHaveStood(3000);
    assertThat(saturated.contains(1)).isTrue();
    assertThat(saturated.shouldHandOver()).isFalse();

    queuesHaveStood(5000);
    assertThat(saturated.shouldHandOver()).isTrue();
  }

  @Test
  void reportDoublesWithEachRelapseAndIsForgottenAfterACalmPeriod() {
    assertThat(Stream.generate(() -> minutesReported(true)).limit(6))
        .containsExactly(1, 2, 4, 8, 16, 16);

    now += 16 * MINUTE;
    assertThat(minutesReported(true)).isOne();
  }

  @Test
  void burstsWithoutAHandOverDoNotLengthenTheReport() {
    assertThat(Stream.generate(() -> minutesReported(false)).limit(3)).containsExactly(1, 1, 1);
  }
}
