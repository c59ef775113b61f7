package io.millrace.client.internal.dispatch;

import static io.millrace.client.consumer.FailureKind.PERMANENT;
import static io.millrace.client.consumer.FailureKind.RETRYABLE;
import static io.millrace.client.consumer.FailureKind.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.internal.dispatch.RetryPlanner.GiveUp;
import io.millrace.client.internal.dispatch.RetryPlanner.Retry;
import io.millrace.client.internal.dispatch.RetryPlanner.Step;
import io.millrace.client.internal.dispatch.RetryPlanner.ToRetryTopic;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RetryPlannerTest {

  private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

  private static RetryPlanner planner(FailurePolicy policy) {
    return new RetryPlanner(policy, () -> 0.5, 0);
  }

  private static FailurePolicy.Builder policy() {
    return FailurePolicy.builder()
        .retryTopics(Duration.ofSeconds(5), Duration.ofMinutes(1), Duration.ofMinutes(10));
  }

  private static Step millis(long millis) {
    return new Retry(TimeUnit.MILLISECONDS.toNanos(millis));
  }

  @Test
  void inPlaceFirstThenEachRetryTopicThenTheDeadLetter() {
    RetryPlanner planner = planner(policy().maxAttempts(3).build());
    for (int stage = 0; stage <= 3; stage++) {
      assertThat(planner.nextStep(RETRYABLE, 1, stage, 0)).isEqualTo(millis(100));
      assertThat(planner.nextStep(RETRYABLE, 2, stage, 0)).isEqualTo(millis(200));
    }
    assertThat(planner.nextStep(RETRYABLE, 3, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    assertThat(planner.nextStep(RETRYABLE, 3, 1, 0)).isEqualTo(new ToRetryTopic(2, 60_000));
    assertThat(planner.nextStep(RETRYABLE, 3, 2, 0)).isEqualTo(new ToRetryTopic(3, 600_000));
    assertThat(planner.nextStep(RETRYABLE, 3, 3, 0)).isEqualTo(new GiveUp(Action.DEAD_LETTER));
  }

  @Test
  void permanentFailureIsNotRetried() {
    assertThat(planner(FailurePolicy.builder().build()).nextStep(PERMANENT, 1, 0, 0))
        .isEqualTo(new GiveUp(Action.DEAD_LETTER));
    assertThat(
            planner(FailurePolicy.builder().finalAction(Action.PAUSE_KEY).build())
                .nextStep(PERMANENT, 1, 0, 0))
        .isEqualTo(new GiveUp(Action.PAUSE_KEY));
  }

  @Test
  void unknownFailuresAreTriedLessOftenInPlace() {
    RetryPlanner planner = planner(FailurePolicy.builder().build());
    assertThat(planner.nextStep(UNKNOWN, 1, 0, 0)).isEqualTo(millis(100));
    assertThat(planner.nextStep(UNKNOWN, 3, 0, 0)).isEqualTo(new GiveUp(Action.DEAD_LETTER));
    assertThat(planner.nextStep(RETRYABLE, 3, 0, 0)).isEqualTo(millis(400));
  }

  @Test
  void backoffDoublesUpToTheMaximumWithJitter() {
    FailurePolicy.Builder policy =
        policy().maxAttempts(1_000).backoff(Duration.ofMillis(100), Duration.ofMillis(1_500));
    RetryPlanner planner = planner(policy.retryBudget(0, 1_000).build());
    assertThat(planner.nextStep(RETRYABLE, 4, 0, 0)).isEqualTo(millis(800));
    assertThat(planner.nextStep(RETRYABLE, 5, 0, 0)).isEqualTo(millis(1_500));
    assertThat(planner.nextStep(RETRYABLE, 900, 0, 0)).isEqualTo(millis(1_500));

    double[] chance = {0};
    RetryPlanner spread = new RetryPlanner(policy.build(), () -> chance[0], 0);
    assertThat(spread.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(millis(80));
    chance[0] = 0.999999;
    long longest = ((Retry) spread.nextStep(RETRYABLE, 1, 0, 0)).delayNanos();
    assertThat(longest).isBetween(119_000_000L, 120_000_000L);
  }

  @Test
  void exhaustedBudgetUsesARetryTopicOrTheMaximumBackoff() {
    FailurePolicy.Builder policy =
        policy()
            .maxAttempts(5)
            .backoff(Duration.ofMillis(100), Duration.ofSeconds(3))
            .retryBudget(0.5, 0);
    RetryPlanner planner = planner(policy.build());
    for (int i = 0; i < 10; i++) {
      assertThat(planner.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(millis(100));
    }
    assertThat(planner.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    assertThat(planner.nextStep(RETRYABLE, 1, 3, 0)).isEqualTo(millis(3_000));
    assertThat(planner.nextStep(RETRYABLE, 5, 3, 0)).isEqualTo(new GiveUp(Action.DEAD_LETTER));

    // Two successes pay for one retry.
    planner.succeeded();
    assertThat(planner.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    planner.succeeded();
    assertThat(planner.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(millis(100));
  }

  @Test
  void budgetRecoversOverTime() {
    FailurePolicy.Builder policy = policy().maxAttempts(5).retryBudget(0, 2);
    RetryPlanner planner = planner(policy.build());
    for (int i = 0; i < 20; i++) {
      assertThat(planner.nextStep(RETRYABLE, 1, 0, 0)).isInstanceOf(Retry.class);
    }
    assertThat(planner.nextStep(RETRYABLE, 1, 0, 0)).isInstanceOf(ToRetryTopic.class);
    assertThat(planner.nextStep(RETRYABLE, 1, 0, SECOND)).isInstanceOf(Retry.class);
    assertThat(planner.nextStep(RETRYABLE, 1, 0, SECOND)).isInstanceOf(Retry.class);
    assertThat(planner.nextStep(RETRYABLE, 1, 0, SECOND)).isInstanceOf(ToRetryTopic.class);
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

  @Test
  void usesTheConfiguredRetryTopicDelays() {
    RetryPlanner planner =
        planner(
            FailurePolicy.builder()
                .finalAction(Action.DROP)
                .maxAttempts(3)
                .retryTopics(Duration.ofMillis(7))
                .build());
    assertThat(planner.nextStep(RETRYABLE, 3, 0, 0)).isEqualTo(new ToRetryTopic(1, 7));
    assertThat(planner.nextStep(RETRYABLE, 3, 1, 0)).isEqualTo(new GiveUp(Action.DROP));
  }
}
