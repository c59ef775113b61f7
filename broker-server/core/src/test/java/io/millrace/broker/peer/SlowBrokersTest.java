package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

/** Broker 1 judges itself and brokers 2 and 3. */
class SlowBrokersTest {

  private final LaggingBrokers lagging = new LaggingBrokers(1, () -> 0);
  private final SaturatedUplinks saturated = new SaturatedUplinks(1, () -> 0);
  private final SlowBrokers slow = new SlowBrokers(1, () -> List.of(2, 3), lagging, saturated);

  private void saturateOwnUplink() {
    saturated.observe(2, SaturatedUplinks.HAND_OVER_AFTER_MILLIS);
    saturated.observe(3, SaturatedUplinks.HAND_OVER_AFTER_MILLIS);
  }

  private void lagBehindBothOthers(int broker) {
    lagging.update(broker, 2, false);
  }

  @Test
  void twoSaturatedBrokersDoNotPileTheirPartitionsOntoTheThird() {
    saturateOwnUplink();
    assertThat(slow.ownUplinkDelaysAcks()).isTrue();

    saturated.update(3, true);
    assertThat(slow.ownUplinkDelaysAcks()).isFalse();
    assertThat(slow.hasSlowUplink(3)).isFalse();
  }

  @Test
  void lagThatTheLoadCausesDoesNotStopTheBalancer() {
    lagBehindBothOthers(2);
    lagBehindBothOthers(3);
    saturated.update(3, true);
    assertThat(slow.isBehind(3)).isTrue();

    saturateOwnUplink();
    assertThat(slow.isBehind(3)).isFalse();
    assertThat(slow.isSlowFollower(3)).isFalse();
  }

  @Test
  void lagBehindOneLeaderIsTheFollowersFaultWhileAllOthersKeepUp() {
    lagging.update(3, 1, false);
    assertThat(slow.isSlowFollower(3)).isTrue();

    lagging.update(2, 1, false);
    assertThat(slow.isSlowFollower(3)).isFalse();

    lagging.update(2, 0, false);
    saturateOwnUplink();
    assertThat(slow.isSlowFollower(3)).isFalse();
  }

  @Test
  void theOnlyBrokerThatLagsIsSlowUnderAnyLoad() {
    saturateOwnUplink();
    saturated.update(2, true);
    saturated.update(3, true);
    lagBehindBothOthers(3);

    assertThat(slow.isSlowFollower(3)).isTrue();
  }
}
