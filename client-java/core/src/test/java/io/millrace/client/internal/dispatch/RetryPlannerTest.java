package io.millrace.client.internal.dispatch;

import static io.millrace.client.consumer.FailureKind.PERMANENT;
import static io.millrace.client.consumer.FailureKind.RETRYABLE;
import static io.millrace.client.consumer.FailureKind.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RetryPlannerTest {

  private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

  private static RetryPlanner planner(FailurePolicy policy) {
    return new RetryPlanner(policy, () -> 0.5, 0);
  }

  private static OptionalLong millis(long millis) {
    return OptionalLong.of(TimeUnit.MILLISECONDS.toNanos(millis));
  }

  @Test
  void permanentFailureIsNotRetried() {
    assertThat(planner(FailurePolicy.builder().build()).nextDelay(PERMANENT, 1, 0)).isEmpty();
  }

  @Test
  void unknownFailuresAreTriedLessOftenInPlace() {
    RetryPlanner planner = planner(FailurePolicy.builder().build());
    assertThat(planner.nextDelay(UNKNOWN, 1, 0)).isEqualTo(millis(100));
    assertThat(planner.nextDelay(UNKNOWN, 16, 0)).isEmpty();
    assertThat(planner.nextDelay(RETRYABLE, 16, 0)).isEqualTo(millis(5_000));
  }

  @Test
  void defaultsOutlastAnOutageWithTheShortestJitter() {
    var planner = new RetryPlanner(FailurePolicy.builder().build(), () -> 0, 0);
    long nanos = 0;
    for (int attempts = 1; attempts < 100; attempts++) {
      nanos += planner.nextDelay(UNKNOWN, attempts, nanos).orElse(0);
    }
    assertThat(nanos).isGreaterThan(40 * SECOND);
  }

  @Test
  void backoffDoublesUpToTheMaximumWithJitter() {
    FailurePolicy.Builder policy =
        FailurePolicy.builder()
            .maxAttempts(1_000)
            .backoff(Duration.ofMillis(100), Duration.ofMillis(1_500));
    RetryPlanner planner = planner(policy.retryBudget(0, 1_000).build());
    assertThat(planner.nextDelay(RETRYABLE, 4, 0)).isEqualTo(millis(800));
    assertThat(planner.nextDelay(RETRYABLE, 5, 0)).isEqualTo(millis(1_500));
    assertThat(planner.nextDelay(RETRYABLE, 900, 0)).isEqualTo(millis(1_500));

    double[] chance = {0};
    RetryPlanner spread = new RetryPlanner(policy.build(), () -> chance[0], 0);
    assertThat(spread.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(80));
    chance[0] = 0.999999;
    long longest = spread.nextDelay(RETRYABLE, 1, 0).getAsLong();
    assertThat(longest).isBetween(119_000_000L, 120_000_000L);
  }

  @Test
  void exhaustedBudgetUsesTheMaximumBackoff() {
    FailurePolicy.Builder policy =
        FailurePolicy.builder()
            .maxAttempts(5)
            .backoff(Duration.ofMillis(100), Duration.ofSeconds(3))
            .retryBudget(0.5, 0);
    RetryPlanner planner = planner(policy.build());
    for (int i = 0; i < 10; i++) {
      assertThat(planner.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(100));
    }
    assertThat(planner.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(3_000));
    assertThat(planner.nextDelay(RETRYABLE, 5, 0)).isEmpty();

    // Two successes pay for one retry.
    planner.succeeded();
    assertThat(planner.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(3_000));
    planner.succeeded();
    assertThat(planner.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(100));
  }

  @Test
  void budgetRecoversOverTime() {
    FailurePolicy.Builder policy = FailurePolicy.builder().maxAttempts(5).retryBudget(0, 2);
    RetryPlanner planner = planner(policy.build());
    for (int i = 0; i < 20; i++) {
      assertThat(planner.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(100));
    }
    assertThat(planner.nextDelay(RETRYABLE, 1, 0)).isEqualTo(millis(5_000));
    assertThat(planner.nextDelay(RETRYABLE, 1, SECOND)).isEqualTo(millis(100));
    assertThat(planner.nextDelay(RETRYABLE, 1, SECOND)).isEqualTo(millis(100));
    assertThat(planner.nextDelay(RETRYABLE, 1, SECOND)).isEqualTo(millis(5_000));
  }

  @Test
  void classifiesByTheExceptionOrItsCause() {
    RetryPlanner planner = planner(FailurePolicy.builder().build());
    assertThat(planner.classify(new PermanentFailureException("x"))).isEqualTo(PERMANENT);
    assertThat(planner.classify(new RuntimeException(new RetryableFailureException("x"))))
        .isEqualTo(RETRYABLE);
    assertThat(planner.classify(new IllegalStateException())).isEqualTo(UNKNOWN);
  }

  @Test
  void failingClassifierYieldsUnknown() {
    RetryPlanner planner =
        planner(
            FailurePolicy.builder()
                .classifier(
                    f -> {
                      throw new IllegalStateException("broken");
                    })
                .build());
    RuntimeException failure = new RuntimeException("first");
    assertThat(planner.classify(failure)).isEqualTo(UNKNOWN);
    assertThat(failure.getSuppressed()).hasSize(1);
    assertThat(planner(FailurePolicy.builder().classifier(f -> null).build()).classify(failure))
        .isEqualTo(UNKNOWN);
  }
}
