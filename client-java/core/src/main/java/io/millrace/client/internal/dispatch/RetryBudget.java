package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.FailurePolicy;
import java.util.concurrent.TimeUnit;

/**
 * A token bucket that limits retries in place. It gains tokens from successes and at a fixed rate,
 * so retries slow down when most records fail (Google, <i>Site Reliability Engineering</i>, chapter
 * 21). Not thread-safe.
 */
final class RetryBudget {

  /** The capacity, in seconds of the fixed rate. */
  private static final double BURST_SECONDS = 10;

  private static final double MIN_CAPACITY = 10;
  private static final double NANOS_PER_SECOND = TimeUnit.SECONDS.toNanos(1);

  private final double perSuccess;
  private final double perSecond;
  private final double capacity;
  private double tokens;
  private long lastNanos;

  RetryBudget(FailurePolicy policy, long nowNanos) {
    this.perSuccess = policy.retriesPerSuccess();
    this.perSecond = policy.retriesPerSecond();
    this.capacity = Math.max(MIN_CAPACITY, perSecond * BURST_SECONDS);
    this.tokens = perSecond == 0 && perSuccess == 0 ? 0 : capacity;
    this.lastNanos = nowNanos;
  }

  void succeeded() {
    tokens = Math.min(capacity, tokens + perSuccess);
  }

  boolean tryAcquire(long nowNanos) {
    tokens = Math.min(capacity, tokens + (nowNanos - lastNanos) / NANOS_PER_SECOND * perSecond);
    lastNanos = nowNanos;
    if (tokens < 1) {
      return false;
    }
    tokens--;
    return true;
  }
}
