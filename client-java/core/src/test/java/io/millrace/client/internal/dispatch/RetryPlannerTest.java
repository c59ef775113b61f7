package io.millrace.client.internal.dispatch;

import static io.millrace.client.consumer.FailureKind.PERMANENT;
import static io.millrace.client.consumer.FailureKind.RETRYABLE;
import static io.millrace.client.consumer.FailureKind.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.FailurePolicy;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RetryPlannerTest {

  private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

  private static RetryPlanner planner(FailurePolicy policy) {
    return new RetryPlanner(policy, () -> 0.5);
  }

  private static OptionalLong millis(long millis) {
    return OptionalLong.of(TimeUnit.MILLISECONDS.toNanos(millis));
  }

  @Test
  void permanentFailureIsNotRetried() {
    assertThat(planner(FailurePolicy.builder().build()).nextDelay(PERMANENT, 1)).isEmpty();
  }

  @Test
  void unknownFailuresAreTriedLessOftenInPlace() {
    RetryPlanner planner = planner(FailurePolicy.builder().build());
    assertThat(planner.nextDelay(UNKNOWN, 1)).isEqualTo(millis(100));
    assertThat(planner.nextDelay(UNKNOWN, 16)).isEmpty();
    assertThat(planner.nextDelay(RETRYABLE, 16)).isEqualTo(millis(5_000));
  }

  @Test
  void defaultsOutlastAnOutageWithTheShortestJitter() {
    var planner = new RetryPlanner(FailurePolicy.builder().build(), () -> 0);
    long nanos = 0;
    for (int attempts = 1; attempts < 100; attempts++) {
      nanos += planner.nextDelay(UNKNOWN, attempts).orElse(0);
    }
    assertThat(nanos).isGreaterThan(40 * SECOND);
  }

  @Test
  void backoffDoublesUpToTheMaximumWithJitter() {
    FailurePolicy.Builder policy =
        FailurePolicy.builder()
            .maxAttempts(1_000)
            .backoff(Duration.ofMillis(100), Duration.ofMillis(1_500));
    RetryPlanner planner = planner(policy.build());
    assertThat(planner.nextDelay(RETRYABLE, 4)).isEqualTo(millis(800));
    assertThat(planner.nextDelay(RETRYABLE, 5)).isEqualTo(millis(1_500));
    assertThat(planner.nextDelay(RETRYABLE, 900)).isEqualTo(millis(1_500));

    double[] chance = {0};
    RetryPlanner spread = new RetryPlanner(policy.build(), () -> chance[0]);
    assertThat(spread.nextDelay(RETRYABLE, 1)).isEqualTo(millis(80));
    chance[0] = 0.999999;
    long longest = spread.nextDelay(RETRYABLE, 1).getAsLong();
    assertThat(longest).isBetween(119_000_000L, 120_000_000L);
  }
}
