package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;

/** Decides whether and when the {@link FailurePolicy} retries a record. */
final class RetryPlanner {

  private static final int MAX_DOUBLINGS = 40;
  private static final double JITTER = 0.2;

  private final FailurePolicy policy;
  private final DoubleSupplier random;

  /**
   * @param random returns values from 0 (inclusive) to 1 (exclusive)
   */
  RetryPlanner(FailurePolicy policy, DoubleSupplier random) {
    this.policy = policy;
    this.random = random;
  }

  /**
   * Returns the nanoseconds until the next attempt, or nothing if no attempt is left.
   *
   * @param attempts attempts since the record was fetched, including the one that just failed
   */
  OptionalLong nextDelay(FailureKind kind, int attempts) {
    int limit =
        switch (kind) {
          case PERMANENT -> 0;
          case UNKNOWN -> policy.maxUnknownAttempts();
          case RETRYABLE -> policy.maxRetryableAttempts();
          case POSTPONED -> Integer.MAX_VALUE;
        };
    if (attempts >= limit) {
      return OptionalLong.empty();
    }
    return OptionalLong.of(
        kind == FailureKind.POSTPONED
            ? jittered(policy.maxBackoff().toMillis())
            : delayNanos(attempts));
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
