package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;

/**
 * Chooses the next step of the {@link FailurePolicy} for a failed record and keeps the retry
 * budget. Not thread-safe, except for {@link #classify}.
 */
final class RetryPlanner {

  sealed interface Step {}

  record Retry(long delayNanos) implements Step {}

  /** Move the record to a retry topic. Stages start at 1. */
  record ToRetryTopic(int stage, long delayMillis) implements Step {}

  record GiveUp(FailurePolicy.Action action) implements Step {}

  private static final int MAX_DOUBLINGS = 40;
  private static final double JITTER = 0.2;

  private final FailurePolicy policy;
  private final RetryBudget budget;
  private final DoubleSupplier random;

  /**
   * @param random returns values from 0 (inclusive) to 1 (exclusive)
   */
  RetryPlanner(FailurePolicy policy, DoubleSupplier random, long nowNanos) {
    this.policy = policy;
    this.budget = new RetryBudget(policy, nowNanos);
    this.random = random;
  }

  void succeeded() {
    budget.succeeded();
  }

  FailureKind classify(Exception failure) {

    try {
      FailureKind kind = policy.classifier().apply(failure);
      return kind == null ? FailureKind.UNKNOWN : kind;
    } catch (RuntimeException e) {
      // The classifier may have rethrown its argument.
      if (e != failure) {
        failure.addSuppressed(e);
      }
      return FailureKind.UNKNOWN;
    }
  }

  /**
   * @param attempts attempts since the record was fetched, including the one that just failed
   * @param stage the retry topic that the record came from, or 0
   */
  Step nextStep(FailureKind kind, int attempts, int stage, long nowNanos) {
    if (kind == FailureKind.PERMANENT) {
      return new GiveUp(policy.finalAction());
    }

    if (kind == FailureKind.POSTPONED) {
      return new Retry(jittered(policy.maxBackoff().toMillis()));
    }
    int limit =
        kind == FailureKind.UNKNOWN ? policy.maxUnknownAttempts() : policy.maxRetryableAttempts();
    boolean moreTopics = stage < policy.retryTopicDelays().size();
    if (attempts < limit) {
      if (budget.tryAcquire(nowNanos)) {
        return new Retry(delayNanos(attempts));
      }
      if (!moreTopics) {
        // An exhausted budget slows retries down but does not end them.
        return new Retry(jittered(policy.maxBackoff().toMillis()));
      }
    }
    return moreTopics
        ? new ToRetryTopic(stage + 1, policy.retryTopicDelays().get(stage).toMillis())
        : new GiveUp(policy.finalAction());
  }

  private long delayNanos(int attempts) {

    double millis =
        policy.initialBackoff().toMillis() * Math.pow(2, Math.min(attempts - 1, MAX_DOUBLINGS));
    return jittered(Math.min(millis, policy.maxBackoff().toMillis()));
  }

  private long jittered(double millis) {

    double factor = 1 - JITTER + 2 * JITTER * random.getAsDouble();
    return (long) (millis * factor * TimeUnit.MILLISECONDS.toNanos(1));
  }
}
