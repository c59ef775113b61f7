package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Broker 1 observes its connections to brokers 2 and 3. */
class UplinkMonitorTest {

  private static final long MINUTE = 60_000;

  private long now = -100_000;
  private final UplinkMonitor uplink = new UplinkMonitor(() -> now);

  private void queuesHaveStood(long millis) {
    uplink.observe(2, millis);
    uplink.observe(3, millis);
  }

  /** Saturates the uplink briefly, and returns for how many minutes it then counts as uplink. */
  private int minutesReported(boolean handsOver) {
    queuesHaveStood(5000);
    if (handsOver) {
      uplink.handedOver();
    }
    queuesHaveStood(0);
    assertThat(uplink.hasStandingQueues()).isFalse();
    int minutes = 0;
    for (; uplink.isSaturated(); minutes++) {
      now += MINUTE;
    }
    return minutes;
  }

  @Test
  void queueTowardsOnePeerIsThatPeersFault() {
    uplink.observe(2, 0);
    uplink.observe(3, MINUTE);

    assertThat(uplink.isSaturated()).isFalse();
    assertThat(uplink.hasStandingQueues()).isFalse();
  }

  @Test
  void brokerStaysRelievedAfterItsQueuesHaveDrained() {
    queuesHaveStood(3000);
    queuesHaveStood(0);
    assertThat(uplink.isRelieved()).isFalse();

    uplink.handedOver();
    assertThat(uplink.isRelieved()).isTrue();
    assertThat(uplink.hasStandingQueues()).isFalse();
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
