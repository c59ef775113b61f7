package io.millrace.client.internal.group;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.RetryInPlace;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;

/**
 * What comes next for a record that failed; see {@link FailurePolicy}.
 *
 * <p>Owns: the retry budget. Threads: guarded by its owner; time and chance come from outside.
 */
final class RetryPlanner {

  sealed interface Step {}

  /** The handler is called again after this time. */
  record Retry(long delayNanos) implements Step {}

  /** To the n-th retry topic, 1 = the first; not to be handled before the delay is over. */
  record ToRetryTopic(int stage, long delayMillis) implements Step {}

  record GiveUp(FailurePolicy.Action action) implements Step {}

  private static final int MAX_DOUBLINGS = 40;

  private final FailurePolicy policy;
  private final RetryBudget budget;
  private final DoubleSupplier random;

  /**
   * @param random from 0 to 1, exclusive
   */
  RetryPlanner(FailurePolicy policy, DoubleSupplier random, long nowNanos) {
    this.policy = policy;
    this.budget = new RetryBudget(policy.inPlace(), nowNanos);
    this.random = random;
  }

  void succeeded() {
    budget.succeeded();
  }

  FailureKind classify(Throwable failure) {
    if (failure instanceof VirtualMachineError) {
      return FailureKind.RETRYABLE;
    }
    try {
      FailureKind kind = policy.classifier().apply(failure);
      return kind == null ? FailureKind.UNKNOWN : kind;
    } catch (Throwable e) {
      // Whatever it throws, an Error or the failure itself: a worker never ends by it.
      if (e != failure) {
        failure.addSuppressed(e);
      }
      return FailureKind.UNKNOWN;
    }
  }

  /**
   * @param attempts calls of the handler for this record since it was fetched, this one included
   * @param stage of the retry topic that it is in, 0 = none
   */
  Step nextStep(FailureKind kind, int attempts, int stage, long nowNanos) {
    if (kind == FailureKind.PERMANENT) {
      return new GiveUp(policy.last());
    }
    RetryInPlace inPlace = policy.inPlace();
    if (kind == FailureKind.POSTPONED) {
      return new Retry(jittered(inPlace.maxDelayMillis()));
    }
    int limit = kind == FailureKind.UNKNOWN ? inPlace.triesWhenUnknown() : inPlace.tries();
    boolean moreTopics = stage < policy.retryDelaysMillis().size();
    if (attempts < limit) {
      if (budget.tryAcquire(nowNanos)) {
        return new Retry(delayNanos(attempts));
      }
      if (!moreTopics) {
        // No reason to give a record up: only to be slow.
        return new Retry(jittered(inPlace.maxDelayMillis()));
      }
    }
    return moreTopics
        ? new ToRetryTopic(stage + 1, policy.retryDelaysMillis().get(stage))
        : new GiveUp(policy.last());
  }

  private long delayNanos(int attempts) {
    RetryInPlace inPlace = policy.inPlace();
    double millis = inPlace.firstDelayMillis() * Math.pow(2, Math.min(attempts - 1, MAX_DOUBLINGS));
    return jittered(Math.min(millis, inPlace.maxDelayMillis()));
  }

  private long jittered(double millis) {
    double jitter = policy.inPlace().jitter();
    double factor = 1 - jitter + 2 * jitter * random.getAsDouble();
    return (long) (millis * factor * TimeUnit.MILLISECONDS.toNanos(1));
  }
}
