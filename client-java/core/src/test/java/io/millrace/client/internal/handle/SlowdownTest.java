package io.millrace.client.internal.handle;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SlowdownTest {

  private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

  private final Slowdown slowdown = new Slowdown();
  private long now;

  /** Runs one record as soon as that is allowed. */
  private void run(boolean fails) {
    now = Math.max(now, slowdown.nextStartNanos());
    assertThat(slowdown.allowance(1, now)).isOne();
    slowdown.started(now);
    if (fails) {
      slowdown.failed(true, false, "down", now);
    } else {
      slowdown.succeeded(1);
    }
  }

  @Test
  void onlyDifferentPostponedJobsSlowTheConsumerDown() {
    for (int i = 0; i < 100; i++) {
      slowdown.postponed("job " + i % 3, "not yet", i);
    }
    assertThat(slowdown.isActive()).isFalse();

    for (int i = 0; i < 20; i++) {
      slowdown.postponed("job " + i, "not yet", 100);
    }
    assertThat(slowdown.isActive()).isTrue();
  }

  @Test
  void outageCostsFewAttemptsAndOneSuccessEndsIt() {
    IntStream.range(0, 450).forEach(i -> run(true));
    assertThat(now).isGreaterThan(30 * SECOND);
    assertThat(slowdown.allowance(500, now)).isZero();
    assertThat(slowdown.stall(now).orElseThrow().reason()).contains("last failure: down");

    run(false);
    assertThat(slowdown.allowance(500, now)).isEqualTo(500);
    assertThat(slowdown.stall(now)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(ints = {10, Integer.MAX_VALUE})
  void longRunOfBadRecordsDrains(int goodOneIn) {
    IntStream.rangeClosed(1, 100_000).forEach(i -> run(i % goodOneIn != 0));
    assertThat(now).isLessThan(120 * SECOND);
    assertThat(slowdown.count()).isOne();
    assertThat(slowdown.stall(now + 60 * SECOND)).isEmpty();
  }

  @Test
  void rateDoesNotGrowWhileTheConsumerIsIdle() {
    IntStream.range(0, 20).forEach(i -> run(true));
    now = 3_600 * SECOND;
    IntStream.range(0, 450).forEach(i -> run(true));
    assertThat(now).isGreaterThan(3_630 * SECOND);
  }

  @Test
  void threeFailuresInFourAreNoOutage() {
    IntStream.range(0, 1_000).forEach(i -> run(i % 4 != 0));
    assertThat(slowdown.count()).isZero();
  }

  @Test
  void retriesOfOneRecordAreNoStallButThoseOfTwoAre() {
    IntStream.rangeClosed(1, 30).forEach(attempt -> slowdown.failed(attempt == 1, true, "bad", 0));
    assertThat(slowdown.stall(20 * SECOND)).isEmpty();

    slowdown.failed(true, true, "bad", 0);
    assertThat(slowdown.stall(SECOND)).isEmpty();
    assertThat(slowdown.stall(20 * SECOND)).isPresent();
    assertThat(slowdown.isActive()).isFalse();
  }
}
