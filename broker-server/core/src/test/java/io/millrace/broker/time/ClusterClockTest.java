package io.millrace.broker.time;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.time.ClusterClock.Reading;
import org.junit.jupiter.api.Test;

class ClusterClockTest {

  private static final long MINUTE = ClusterClock.MAX_SKEW_MILLIS;
  private static final long YEAR = 365 * 24 * 60 * MINUTE;

  private long own = 50 * YEAR;
  private long uptime = -7;
  private final ClusterClock clock = new ClusterClock(() -> own, () -> uptime);

  private void pass(long millis) {
    own += millis;
    uptime += millis;
  }

  private void peerShows(int brokerId, long wallMillis) {
    clock.updatePeer(brokerId, new Reading(wallMillis, clock.clusterMillis(), 0, true));
  }

  @Test
  void followsTheMedianWhenTheLocalClockIsWrong() {
    peerShows(2, own + 3);
    peerShows(3, own - MINUTE);
    assertThat(clock.wallMillis()).isEqualTo(own);

    long right = own;
    own += YEAR;
    assertThat(clock.wallMillis()).isEqualTo(right + 3);
    assertThat(clock.skewMillis()).isEqualTo(YEAR - 3);
    pass(5 * MINUTE);
    assertThat(clock.wallMillis()).as("the others go on").isEqualTo(right + 3 + 5 * MINUTE);

    own -= 2 * YEAR;
    assertThat(clock.wallMillis()).isEqualTo(right - MINUTE + 5 * MINUTE);
    own += YEAR;
    assertThat(clock.wallMillis()).isEqualTo(own);
    assertThat(clock.skewMillis()).isZero();
  }

  @Test
  void oneWrongClockAmongTheOthersChangesNothing() {
    for (long wrong : new long[] {own + YEAR, own - YEAR}) {
      peerShows(2, own + 3);
      peerShows(3, wrong);
      assertThat(clock.wallMillis()).isEqualTo(own);
    }
  }

  @Test
  void usesTheEarlierOfTwoClocks() {
    peerShows(2, own - YEAR);
    assertThat(clock.wallMillis()).isEqualTo(own - YEAR);
    peerShows(2, own + YEAR);
    assertThat(clock.wallMillis()).isEqualTo(own);
  }

  @Test
  void brokerThatWasSuspendedAdoptsThePeersElapsedTime() {
    clock.updatePeer(2, new Reading(own, own + MINUTE, 0, true));
    clock.updatePeer(3, new Reading(own, own, 0, true));
    assertThat(clock.clusterMillis()).isEqualTo(own + MINUTE);
  }

  @Test
  void delayedPingDoesNotShortenTheDowntime() {
    long stopped = own - MINUTE;
    clock.resume(new Reading(stopped, stopped, 0, true), -1);
    var delayed = new Reading(own, stopped, MINUTE, false);
    pass(7000);

    clock.updatePeer(2, delayed);
    assertThat(clock.read().pendingDowntimeMillis()).as("what peers hear").isEqualTo(MINUTE);
    clock.updatePeer(2, new Reading(own, stopped + 7000, MINUTE, false));
    clock.acceptDowntime();

    assertThat(clock.clusterMillis()).isEqualTo(own);
  }

  @Test
  void roundingErrorOfAPeerIsNotAdopted() {
    clock.updatePeer(2, new Reading(own, own + 1, 0, true));
    assertThat(clock.clusterMillis()).isEqualTo(own);
  }

  @Test
  void showsAnElapsedTimeOnTheCorrectedWallClock() {
    long started = clock.clusterMillis();
    pass(MINUTE);
    own -= YEAR;
    assertThat(clock.toWallMillis(started)).isEqualTo(own - MINUTE);
    assertThat(clock.toWallMillis(0)).isZero();
    assertThat(clock.now().toClusterTime(Long.MAX_VALUE)).isEqualTo(Long.MAX_VALUE);
  }
}
