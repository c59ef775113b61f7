package io.millrace.broker.net;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StallDetectorTest {

  private static final long SECOND = SECONDS.toNanos(1);

  private final StallDetector progress = new StallDetector();

  @Test
  void singleBytesCountAsStalled() {
    progress.begin(0);
    for (int second = 1; second <= 60; second++) {
      progress.transferred(1, second * SECOND);
    }
    assertThat(progress.lagNanos(60 * SECOND)).isGreaterThan(59 * SECOND);
  }

  @Test
  void minimumRateHasNoLag() {
    progress.begin(0);
    for (int second = 1; second <= 60; second++) {
      progress.transferred(StallDetector.MIN_BYTES_PER_SECOND, second * SECOND);
      assertThat(progress.lagNanos(second * SECOND)).isZero();
    }
  }

  @Test
  void burstClearsLagButEarnsNoCredit() {
    progress.begin(0);
    progress.transferred(100L * StallDetector.MIN_BYTES_PER_SECOND, 20 * SECOND);
    assertThat(progress.lagNanos(20 * SECOND)).isZero();
    assertThat(progress.lagNanos(45 * SECOND)).isEqualTo(25 * SECOND);
  }
}
