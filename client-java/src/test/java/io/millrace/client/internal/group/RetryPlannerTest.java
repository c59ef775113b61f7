package io.millrace.client.internal.group;

import static io.millrace.client.consumer.FailureKind.PERMANENT;
import static io.millrace.client.consumer.FailureKind.RETRYABLE;
import static io.millrace.client.consumer.FailureKind.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.consumer.RetryInPlace;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.internal.group.RetryPlanner.GiveUp;
import io.millrace.client.internal.group.RetryPlanner.Retry;
import io.millrace.client.internal.group.RetryPlanner.Step;
import io.millrace.client.internal.group.RetryPlanner.ToRetryTopic;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RetryPlannerTest {

  private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

  private static RetryPlanner steps(FailurePolicy policy) {
    return new RetryPlanner(policy, () -> 0.5, 0);
  }

  private static FailurePolicy policy(RetryInPlace inPlace) {
    return new FailurePolicy().withInPlace(inPlace);
  }

  private static Step millis(long millis) {
    return new Retry(TimeUnit.MILLISECONDS.toNanos(millis));
  }

  @Test
  void inPlaceFirstThenEachRetryTopicThenTheDeadLetter() {
    RetryPlanner steps = steps(policy(new RetryInPlace().withTries(3).withDelays(100, 5_000)));
    for (int stage = 0; stage <= 3; stage++) {
      assertThat(steps.nextStep(RETRYABLE, 1, stage, 0)).isEqualTo(millis(100));
      assertThat(steps.nextStep(RETRYABLE, 2, stage, 0)).isEqualTo(millis(200));
    }
    assertThat(steps.nextStep(RETRYABLE, 3, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    assertThat(steps.nextStep(RETRYABLE, 3, 1, 0)).isEqualTo(new ToRetryTopic(2, 60_000));
    assertThat(steps.nextStep(RETRYABLE, 3, 2, 0)).isEqualTo(new ToRetryTopic(3, 600_000));
    assertThat(steps.nextStep(RETRYABLE, 3, 3, 0)).isEqualTo(new GiveUp(Action.DEAD_LETTER));
  }

  @Test
  void permanentFailureIsNotRetried() {
    assertThat(steps(new FailurePolicy()).nextStep(PERMANENT, 1, 0, 0))
        .isEqualTo(new GiveUp(Action.DEAD_LETTER));
    assertThat(steps(FailurePolicy.then(Action.PAUSE_KEY)).nextStep(PERMANENT, 1, 0, 0))
        .isEqualTo(new GiveUp(Action.PAUSE_KEY));
  }

  @Test
  void unknownFailuresAreTriedLessOftenInPlace() {
    RetryPlanner steps = steps(new FailurePolicy());
    assertThat(steps.nextStep(UNKNOWN, 1, 0, 0)).isEqualTo(millis(100));
    assertThat(steps.nextStep(UNKNOWN, 2, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    assertThat(steps.nextStep(RETRYABLE, 2, 0, 0)).isEqualTo(millis(200));
  }

  @Test
  void backoffDoublesUpToTheMaximumWithJitter() {
    RetryInPlace inPlace = new RetryInPlace().withTries(1_000).withDelays(100, 1_500);
    RetryPlanner steps = steps(policy(inPlace.withBudget(0, 1_000)));
    assertThat(steps.nextStep(RETRYABLE, 4, 0, 0)).isEqualTo(millis(800));
    assertThat(steps.nextStep(RETRYABLE, 5, 0, 0)).isEqualTo(millis(1_500));
    assertThat(steps.nextStep(RETRYABLE, 900, 0, 0)).isEqualTo(millis(1_500));

    double[] chance = {0};
    RetryPlanner spread = new RetryPlanner(policy(inPlace), () -> chance[0], 0);
    assertThat(spread.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(millis(80));
    chance[0] = 0.999999;
    long longest = ((Retry) spread.nextStep(RETRYABLE, 1, 0, 0)).delayNanos();
    assertThat(longest).isBetween(119_000_000L, 120_000_000L);
  }

  @Test
  void exhaustedBudgetUsesARetryTopicOrTheMaximumBackoff() {
    RetryInPlace inPlace =
        new RetryInPlace().withTries(5).withDelays(100, 3_000).withBudget(0.5, 0);
    RetryPlanner steps = steps(policy(inPlace));
    for (int i = 0; i < 10; i++) {
      assertThat(steps.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(millis(100));
    }
    assertThat(steps.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    assertThat(steps.nextStep(RETRYABLE, 1, 3, 0)).isEqualTo(millis(3_000));
    assertThat(steps.nextStep(RETRYABLE, 5, 3, 0)).isEqualTo(new GiveUp(Action.DEAD_LETTER));

    // Two successes pay for one retry.
    steps.succeeded();
    assertThat(steps.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(new ToRetryTopic(1, 5_000));
    steps.succeeded();
    assertThat(steps.nextStep(RETRYABLE, 1, 0, 0)).isEqualTo(millis(100));
  }

  @Test
  void budgetRecoversOverTime() {
    RetryInPlace inPlace = new RetryInPlace().withTries(5).withBudget(0, 2);
    RetryPlanner steps = steps(policy(inPlace));
    for (int i = 0; i < 20; i++) {
      assertThat(steps.nextStep(RETRYABLE, 1, 0, 0)).isInstanceOf(Retry.class);
    }
    assertThat(steps.nextStep(RETRYABLE, 1, 0, 0)).isInstanceOf(ToRetryTopic.class);
    assertThat(steps.nextStep(RETRYABLE, 1, 0, SECOND)).isInstanceOf(Retry.class);
    assertThat(steps.nextStep(RETRYABLE, 1, 0, SECOND)).isInstanceOf(Retry.class);
    assertThat(steps.nextStep(RETRYABLE, 1, 0, SECOND)).isInstanceOf(ToRetryTopic.class);
  }

  @Test
  void classifiesByTheExceptionOrItsCause() {
    RetryPlanner steps = steps(new FailurePolicy());
    assertThat(steps.classify(new PermanentFailureException("x"))).isEqualTo(PERMANENT);
    assertThat(steps.classify(new RuntimeException(new RetryableFailureException("x"))))
        .isEqualTo(RETRYABLE);
    assertThat(steps.classify(new IllegalStateException())).isEqualTo(UNKNOWN);
    assertThat(steps.classify(new OutOfMemoryError())).isEqualTo(RETRYABLE);
  }

  @Test
  void failingClassifierYieldsUnknown() {
    RetryPlanner steps =
        steps(
            new FailurePolicy()
                .withClassifier(
                    f -> {
                      throw new IllegalStateException("broken");
                    }));
    RuntimeException failure = new RuntimeException("first");
    assertThat(steps.classify(failure)).isEqualTo(UNKNOWN);
    assertThat(failure.getSuppressed()).hasSize(1);
    assertThat(steps(new FailurePolicy().withClassifier(f -> null)).classify(failure))
        .isEqualTo(UNKNOWN);
  }

  @Test
  void usesTheConfiguredRetryTopicDelays() {
    RetryPlanner steps = steps(FailurePolicy.then(Action.DROP).withRetryDelaysMillis(List.of(7L)));
    assertThat(steps.nextStep(RETRYABLE, 3, 0, 0)).isEqualTo(new ToRetryTopic(1, 7));
    assertThat(steps.nextStep(RETRYABLE, 3, 1, 0)).isEqualTo(new GiveUp(Action.DROP));
  }
}
