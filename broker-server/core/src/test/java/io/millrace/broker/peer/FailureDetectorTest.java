package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class FailureDetectorTest {

  private static final int SILENCE_MILLIS = 800;

  /** Number of silent ticks after which a broker is down. */
  private static final int SILENT_TICKS =
      (int) (SILENCE_MILLIS / FailureDetector.PING_INTERVAL_MILLIS);

  private static final int STALE_TICKS =
      (int) (FailureDetector.STALE_MILLIS / FailureDetector.PING_INTERVAL_MILLIS);

  private final List<String> events = new ArrayList<>();
  private final Set<Integer> responding = new HashSet<>();
  private final List<Integer> pinged = new ArrayList<>();
  private final List<Integer> reconnected = new ArrayList<>();
  private final Map<Integer, List<Long>> lastSeen = new HashMap<>();
  private boolean acknowledging = true;
  private long ownLife;
  private long nowNanos = Long.MAX_VALUE - TimeUnit.SECONDS.toNanos(1); // The clock wraps round.
  private final FailureDetector detector =
      new FailureDetector(
          new FailureDetector.Pinger() {
            @Override
            public void ping(
                int brokerId, long life, long sentNanos, long seenLife, long seenNanos) {
              record(brokerId, life, sentNanos, seenLife, seenNanos);
            }

            @Override
            public void reconnect(int brokerId) {
              reconnected.add(brokerId);
            }
          },
          () -> nowNanos,
          SILENCE_MILLIS);

  @BeforeEach
  void listen() {
    detector.setListener(
        new FailureDetector.Listener() {
          @Override
          public void down(int brokerId, String reason) {
            events.add("down " + brokerId + ": " + reason);
          }

          @Override
          public void up(int brokerId) {
            events.add("up " + brokerId);
          }
        });
  }

  private void record(int brokerId, long life, long sentNanos, long seenLife, long seenNanos) {
    pinged.add(brokerId);
    ownLife = life;
    lastSeen.put(brokerId, List.of(seenLife, seenNanos));
    if (responding.contains(brokerId) && acknowledging) {
      detector.pinged(brokerId, 7, sentNanos, life, sentNanos);
    } else if (responding.contains(brokerId)) {
      detector.heard(brokerId);
    }
  }

  private void ticks(int count) {
    for (int i = 0; i < count; i++) {
      passMillis(FailureDetector.PING_INTERVAL_MILLIS);
      detector.tick();
    }
  }

  private void passMillis(long millis) {
    nowNanos += TimeUnit.MILLISECONDS.toNanos(millis);
  }

  private void connected(int... brokers) {
    for (int broker : brokers) {
      responding.add(broker);
      detector.connected(broker);
      assertThat(events).endsWith("up " + broker);
    }
  }

  /** Silences broker 2 for a number of ticks, and returns whether it was reported down. */
  private boolean isReportedAfterSilenceOf(int ticks) {
    responding.remove(2);
    ticks(ticks);
    boolean down = detector.isDown(2);
    responding.add(2);
    ticks(1);
    assertThat(detector.isDown(2)).isFalse();
    return down;
  }

  @Test
  void oldPingIsHeldUpOnlyIfTheLinkHasJustReturned() {
    connected(2);
    ticks(1);
    long beforeOutage = nowNanos;
    responding.remove(2);
    ticks(STALE_TICKS);
    assertThat(detector.mayBeHeldUp(2, ownLife, beforeOutage)).isTrue();

    responding.add(2);
    ticks(1);
    assertThat(detector.mayBeHeldUp(2, ownLife, beforeOutage)).isTrue();
    assertThat(detector.mayBeHeldUp(2, ownLife, nowNanos)).isFalse();

    ticks((int) (FailureDetector.HELD_UP_MILLIS / FailureDetector.PING_INTERVAL_MILLIS));
    assertThat(detector.mayBeHeldUp(2, ownLife, beforeOutage)).as("on a slow link").isFalse();
  }

  @Test
  void pingThatAcknowledgesNothingMayBeAsOldAsThisProcess() {
    assertThat(detector.mayBeHeldUp(2, 0, 0)).isFalse();

    passMillis(FailureDetector.HELD_UP_MILLIS + 1);
    assertThat(detector.mayBeHeldUp(2, 0, nowNanos)).isTrue();
  }

  @Test
  void falseAlarmsDoubleTheSilenceLimitAtMostTwice() {
    connected(2);
    assertThat(isReportedAfterSilenceOf(SILENT_TICKS)).isTrue();
    assertThat(isReportedAfterSilenceOf(2 * SILENT_TICKS - 1)).isFalse();
    assertThat(isReportedAfterSilenceOf(2 * SILENT_TICKS)).isTrue();
    assertThat(isReportedAfterSilenceOf(4 * SILENT_TICKS - 1)).isFalse();
    assertThat(isReportedAfterSilenceOf(4 * SILENT_TICKS)).isTrue();
    assertThat(isReportedAfterSilenceOf(4 * SILENT_TICKS)).isTrue();
  }

  @Test
  void raisedLimitHoldsWhileItIsNeededAndFallsAfterACalmMinute() {
    int calmTicks = (int) (FailureDetector.CALM_MILLIS / FailureDetector.PING_INTERVAL_MILLIS);
    connected(2);
    assertThat(isReportedAfterSilenceOf(SILENT_TICKS)).isTrue();
    for (int i = 0; i < 4; i++) {
      ticks(calmTicks / 2);
      assertThat(isReportedAfterSilenceOf(SILENT_TICKS)).isFalse();
    }
    ticks(calmTicks);
    assertThat(isReportedAfterSilenceOf(SILENT_TICKS)).isTrue();
  }

  @Test
  void outagesAndCrashesAreNotFalseAlarms() {
    connected(2);
    assertThat(isReportedAfterSilenceOf(10 * SILENT_TICKS)).isTrue();
    detector.refused(2);
    connected(2);
    assertThat(isReportedAfterSilenceOf(SILENT_TICKS)).isTrue();
  }

  @Test
  void refusedConnectionIgnoresARaisedLimit() {
    connected(2);
    assertThat(isReportedAfterSilenceOf(SILENT_TICKS)).isTrue();
    detector.refused(2);
    assertThat(detector.isDown(2)).isTrue();
  }

  @Test
  void responsiveBrokerStaysUp() {
    connected(2, 3);
    assertThat(events).containsExactly("up 2", "up 3");
    events.clear();
    ticks(100);
    assertThat(events).isEmpty();
    assertThat(pinged).hasSize(200).containsOnly(2, 3);
  }

  @Test
  void reconnectsWhenPingsAreNotAcknowledged() {
    connected(2, 3);
    acknowledging = false;
    for (int i = 0; i < STALE_TICKS - 1; i++) {
      long sentNanos =
          nowNanos + TimeUnit.MILLISECONDS.toNanos(FailureDetector.PING_INTERVAL_MILLIS);
      ticks(1);
      detector.pinged(3, 7, nowNanos, ownLife, sentNanos);
    }
    assertThat(reconnected).isEmpty();
    // Broker 2 sends but receives nothing. Broker 3 is healthy.
    ticks(1);
    assertThat(reconnected).containsExactly(2);
    ticks(STALE_TICKS - 2);
    assertThat(reconnected).containsExactly(2);
    ticks(2);
    assertThat(reconnected).containsExactlyInAnyOrder(2, 3, 2);

    // The timeout restarts after a reconnect and after a local pause.
    detector.connected(2);
    detector.pinged(2, 8, 1, ownLife, nowNanos - TimeUnit.MINUTES.toNanos(1));
    reconnected.clear();
    ticks(STALE_TICKS - 1);
    passMillis(10 * FailureDetector.STALE_MILLIS);
    ticks(STALE_TICKS - 1);
    assertThat(reconnected).doesNotContain(2);
    ticks(2);
    assertThat(reconnected).contains(2);
  }

  @Test
  void brokerThatIsHeardButAcknowledgesNoPingIsDownUntilItDoes() {
    connected(2);
    acknowledging = false;
    ticks(STALE_TICKS + 1);
    assertThat(detector.isOneWay(2)).isTrue();

    detector.connected(2); // This broker's own connections work.
    responding.remove(2);
    ticks(STALE_TICKS);
    responding.add(2);
    ticks(STALE_TICKS);
    assertThat(events).containsExactly("up 2", "down 2: connections work in only one direction");

    acknowledging = true;
    ticks(1);
    assertThat(detector.isOneWay(2)).isFalse();
    assertThat(events).endsWith("up 2");
  }

  @Test
  void brokerThatReturnsAfterAnOutageIsUpBeforeItsFirstAcknowledgement() {
    connected(2);
    responding.remove(2);
    ticks(2 * STALE_TICKS);

    acknowledging = false;
    responding.add(2);
    ticks(SILENT_TICKS);
    assertThat(detector.isDown(2)).isFalse();
  }

  @Test
  void aSilentBrokerIsDownOnce() {
    connected(2, 3);
    events.clear();
    ticks(5);
    responding.remove(2);
    ticks(SILENT_TICKS - 1);
    assertThat(events).isEmpty();
    ticks(30);
    assertThat(events).containsExactly("down 2: silent for 800 ms");
  }

  @Test
  void anyMessageProvesLivenessWhileAnAcknowledgementIsLate() {
    connected(2);
    events.clear();
    responding.remove(2);
    for (int i = 0; i < STALE_TICKS / SILENT_TICKS; i++) {
      ticks(SILENT_TICKS - 1);
      detector.heard(2);
    }
    assertThat(events).isEmpty();
  }

  @Test
  void aSilentBrokerThatIsHeardAgainIsUp() {
    connected(2);
    events.clear();
    responding.remove(2);
    ticks(20);
    responding.add(2);
    ticks(2);
    assertThat(events).containsExactly("down 2: silent for 800 ms", "up 2");
  }

  @Test
  void aRefusedConnectionIsDownAtOnceAndUntilItIsConnected() {
    connected(2);
    events.clear();
    ticks(3);
    detector.refused(2);
    detector.refused(2);
    responding.remove(2);
    ticks(5); // A message from before the failure does not count.
    assertThat(events).containsExactly("down 2: connection refused");
    passMillis(30);
    connected(2);
    ticks(5);
    assertThat(events).containsExactly("down 2: connection refused", "up 2");
  }

  @Test
  void uptimeRestartsAfterAnOutage() {
    assertThat(detector.upMillis(2)).isEqualTo(-1);
    assertThat(detector.isDown(2)).isFalse();
    connected(2);
    assertThat(detector.upMillis(2)).isZero();
    ticks(30);
    assertThat(detector.upMillis(2)).isEqualTo(30 * FailureDetector.PING_INTERVAL_MILLIS);
    responding.remove(2);
    ticks(10);
    assertThat(events).last().asString().startsWith("down 2");
    assertThat(detector.upMillis(2)).isEqualTo(-1);
    assertThat(detector.isDown(2)).isTrue();
    responding.add(2);
    ticks(10);
    assertThat(events).last().isEqualTo("up 2");
    assertThat(detector.upMillis(2)).isBetween(1L, 10 * FailureDetector.PING_INTERVAL_MILLIS);
    assertThat(detector.isDown(2)).isFalse();
  }

  @Test
  void neverConnectedBrokerIsNotSuspected() {
    detector.refused(2);
    ticks(50);
    assertThat(events).isEmpty();
    assertThat(detector.isDown(2)).isFalse();
    assertThat(pinged).isEmpty();
  }

  @Test
  void localPauseRestartsTimeouts() {
    connected(2, 3);
    events.clear();
    ticks(5);
    responding.clear();
    passMillis(60_000);
    ticks(SILENT_TICKS);
    assertThat(events).isEmpty();
    responding.add(2);
    ticks(5);
    assertThat(events).containsExactly("down 3: silent for 800 ms");
  }

  @Test
  void localPauseEndsTheSteadyTime() {
    connected(2);
    ticks(5);
    assertThat(detector.steadyMillis(2)).isEqualTo(1000);

    passMillis(SILENCE_MILLIS);
    assertThat(detector.steadyMillis(2)).isZero();
    ticks(2);
    assertThat(detector.steadyMillis(2)).isEqualTo(FailureDetector.PING_INTERVAL_MILLIS);
  }

  @Test
  void aPauseBringsNoDeadBrokerBack() {
    connected(2);
    events.clear();
    responding.clear();
    ticks(10);
    passMillis(60_000);
    ticks(3);
    assertThat(events).containsExactly("down 2: silent for 800 ms");
  }

  @Test
  void reportsNothingAfterClose() {
    connected(2);
    events.clear();
    responding.clear();
    detector.close();
    ticks(20);
    detector.refused(2);
    assertThat(events).isEmpty();
  }

  /** The peer may be acknowledging pings from before this broker restarted. */
  @Test
  void ignoresAcksForAnEarlierProcess() {
    connected(2);
    acknowledging = false;
    for (long i = 0; i < FailureDetector.STALE_MILLIS / FailureDetector.PING_INTERVAL_MILLIS; i++) {
      ticks(1);
      detector.pinged(2, 9, i, ownLife + 1, nowNanos);
    }
    assertThat(reconnected).containsExactly(2);
  }

  @Test
  void pingNowSendsImmediately() {
    connected(2, 3);
    detector.pingNow();
    assertThat(pinged).containsExactlyInAnyOrder(2, 3);
  }

  @Test
  void pingAcknowledgesTheLatestPeerPing() {
    connected(2);
    ticks(1);
    assertThat(lastSeen.get(2)).containsExactly(0L, 0L);
    detector.pinged(2, 9, 5000, 0, 0);
    detector.pinged(2, 9, 4000, 0, 0);
    ticks(1);
    assertThat(lastSeen.get(2)).containsExactly(9L, 5000L);
    detector.pinged(2, 10, 30, 0, 0); // The peer restarted, possibly with a different clock.
    ticks(1);
    assertThat(lastSeen.get(2)).containsExactly(10L, 30L);
  }
}
