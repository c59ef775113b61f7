package io.millrace.broker;

import static io.millrace.broker.LeadersWithoutRoom.PATIENCE_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class LeadersWithoutRoomTest {

  private final LeadersWithoutRoom leaders = new LeadersWithoutRoom();

  @Test
  void stepsDownAfterTimeoutWithoutProgress() {
    assertThat(leaders.look("a", true, 7, 0)).isFalse();
    assertThat(leaders.look("b", true, 7, PATIENCE_NANOS - 1)).isFalse();
    assertThat(leaders.look("a", true, 7, PATIENCE_NANOS - 1)).isFalse();
    assertThat(leaders.look("a", true, 7, PATIENCE_NANOS)).isTrue();
  }

  @Test
  void keepsLeaderThatMakesProgress() {
    for (int i = 0; i < 10; i++) {
      assertThat(leaders.look("a", true, i, i * PATIENCE_NANOS)).isFalse();
    }
    assertThat(leaders.look("a", false, 9, 20 * PATIENCE_NANOS)).isFalse();
  }

  /** Frequent restarts would disrupt readers when no other replica can lead either. */
  @Test
  void backsOffIfSteppingDownDoesNotHelp() {
    int times = 0;
    for (int second = 0; second < 3600; second++) {
      times += leaders.look("a", true, 7, second * 1_000_000_000L) ? 1 : 0;
    }
    assertThat(times).isBetween(5, 20);
  }
}
