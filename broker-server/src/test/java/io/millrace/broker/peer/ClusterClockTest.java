package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ClusterClockTest {

  private static final long MINUTE = ClusterClock.TOLERANCE_MILLIS;
  private static final long YEAR = 365 * 24 * 60 * MINUTE;

  private long own = 50 * YEAR;
  private long uptime = -7;
  private final ClusterClock clock = new ClusterClock(() -> own, () -> uptime);

  private void pass(long millis) {
    own += millis;
    uptime += millis;
  }

  @Test
  void followsTheMedianWhenTheLocalClockIsWrong() {
    clock.updatePeer(2, own + 3);
    clock.updatePeer(3, own - MINUTE);
    assertThat(clock.millis()).isEqualTo(own);

    long right = own;
    own += YEAR;
    assertThat(clock.millis()).isEqualTo(right + 3);
    assertThat(clock.skewMillis()).isEqualTo(YEAR - 3);
    pass(5 * MINUTE);
    assertThat(clock.millis()).as("the others go on").isEqualTo(right + 3 + 5 * MINUTE);
    assertThat(clock.millisForAge(YEAR)).as("no step").isEqualTo(clock.millis());

    own -= 2 * YEAR;
    assertThat(clock.millis()).isEqualTo(right - MINUTE + 5 * MINUTE);
    own += YEAR;
    assertThat(clock.millis()).isEqualTo(own);
    assertThat(clock.skewMillis()).isZero();
  }

  @Test
  void oneWrongClockAmongTheOthersChangesNothing() {
    for (long wrong : new long[] {own + YEAR, own - YEAR}) {
      clock.updatePeer(2, own + 3);
      clock.updatePeer(3, wrong);
      assertThat(clock.millis()).isEqualTo(own);
    }
  }

  @Test
  void usesTheEarlierOfTwoClocks() {
    clock.updatePeer(2, own - YEAR);
    assertThat(clock.millis()).isEqualTo(own - YEAR);
    clock.updatePeer(2, own + YEAR);
    assertThat(clock.millis()).isEqualTo(own);
  }

  @Test
  void retentionWaitsForAPeerClockAtStartup() {
    assertThat(clock.millisForAge(MINUTE)).as("the only broker").isEqualTo(own);
    clock.awaitOthers();
    assertThat(clock.millisForAge(MINUTE)).isZero();
    assertThat(clock.millis()).isEqualTo(own);
    pass(ClusterClock.STARTUP_GRACE_MILLIS - 1);
    assertThat(clock.millisForAge(MINUTE)).isZero();
    pass(1);
    assertThat(clock.millisForAge(MINUTE)).isEqualTo(own);
  }

  @Test
  void wrongClockAtStartupExpiresNothing() {
    clock.awaitOthers();
    clock.updatePeer(2, own - YEAR);
    assertThat(clock.millisForAge(MINUTE)).isEqualTo(own - YEAR);
  }

  @Test
  void forwardJumpDoesNotExpireRecords() {
    pass(YEAR);
    own += 10 * MINUTE;
    assertThat(clock.millis()).isEqualTo(own);
    assertThat(clock.millisForAge(0)).isEqualTo(own);
    assertThat(clock.millisForAge(5 * MINUTE)).isEqualTo(own - 10 * MINUTE);
    pass(3 * MINUTE);
    own += 20 * MINUTE;
    assertThat(clock.millisForAge(5 * MINUTE)).isEqualTo(own - 30 * MINUTE);
    pass(2 * MINUTE);
    assertThat(clock.millisForAge(5 * MINUTE)).isEqualTo(own - 20 * MINUTE);
    pass(3 * MINUTE);
    assertThat(clock.millisForAge(5 * MINUTE)).isEqualTo(own);
  }
}
