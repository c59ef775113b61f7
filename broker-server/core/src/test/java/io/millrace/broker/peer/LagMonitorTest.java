package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The leader appends one entry in each millisecond. */
class LagMonitorTest {

  private long now = 100_000;
  private final LagMonitor lagging = new LagMonitor(() -> now);
  private final LagMonitor.ReplicaLag replica = lagging.newReplica();

  /** Returns after how many of 100 heartbeats the broker lagged. */
  private int followAtDistance(long millis) {
    int lagged = 0;
    for (int heartbeat = 0; heartbeat < 100; heartbeat++) {
      now += 500;
      replica.observe(2, now - millis, now);
      lagged += lagging.lags() ? 1 : 0;
    }
    return lagged;
  }

  @Test
  void followerThatAlwaysTrailsALittleDoesNotLag() {
    assertThat(followAtDistance(4000)).isZero();
  }

  @Test
  void repairLagsOnlyWhileItCopies() {
    Runnable copied = lagging.newRepair();
    now += 7000;
    assertThat(lagging.lags()).isFalse();

    copied.run();
    assertThat(lagging.lags()).isTrue();
  }

  @Test
  void slowFollowerLagsWithoutABreakUntilItHasCaughtUp() {
    assertThat(followAtDistance(7000)).isPositive();
    assertThat(followAtDistance(7000)).isEqualTo(100);

    followAtDistance(0);
    assertThat(lagging.lags()).isFalse();
  }

  @Test
  void onlyLagBehindTheLeadersOnTwoBrokersPointsAtThisOne() {
    LagMonitor.ReplicaLag other = lagging.newReplica();
    other.observe(2, 0, now);
    Runnable copied = lagging.newRepair();
    followAtDistance(7000);
    other.observe(2, 0, now);
    copied.run();
    assertThat(lagging.lagsBehindSeveral()).isFalse();

    other.observe(3, 0, now);
    assertThat(lagging.lagsBehindSeveral()).isTrue();
  }
}
