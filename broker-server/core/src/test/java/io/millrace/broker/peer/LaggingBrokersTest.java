package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The leader appends one entry in each millisecond. */
class LaggingBrokersTest {

  private long now = 100_000;
  private final LaggingBrokers lagging = new LaggingBrokers(1, () -> now);
  private final LaggingBrokers.ReplicaLag replica = lagging.newReplica();

  /** Returns after how many of 100 heartbeats the broker lagged. */
  private int followAtDistance(long millis) {
    int lagged = 0;
    for (int heartbeat = 0; heartbeat < 100; heartbeat++) {
      now += 500;
      replica.observe(now - millis, 2, now);
      lagged += lagging.lagsBehindAny(1) ? 1 : 0;
    }
    return lagged;
  }

  @Test
  void followerThatAlwaysTrailsALittleDoesNotLag() {
    assertThat(followAtDistance(4000)).isZero();
  }

  @Test
  void countsEachLeaderThatIsAheadOnce() {
    var repair = lagging.newRepair();
    followAtDistance(7000);
    repair.accept(2);
    assertThat(lagging.lagsBehindSeveral(1)).isFalse();

    repair.accept(3);
    assertThat(lagging.lagsBehindSeveral(1)).isTrue();
  }

  @Test
  void slowFollowerLagsWithoutABreakUntilItHasCaughtUp() {
    assertThat(followAtDistance(7000)).isPositive();
    assertThat(followAtDistance(7000)).isEqualTo(100);

    followAtDistance(0);
    assertThat(lagging.lagsBehindAny(1)).isFalse();
  }
}
