package io.millrace.examples.webhook;

import io.github.bucket4j.Bucket;
import io.github.resilience4j.circuitbreaker.CircuitBreaker;
import io.github.resilience4j.circuitbreaker.CircuitBreakerConfig;
import io.millrace.examples.webhook.WebhookSender.Status;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** The rate limit and the circuit breaker of one endpoint. Thread-safe. */
final class EndpointGate {

  /** The number of consecutive failures that opens the breaker. */
  static final int FAILURE_THRESHOLD = 3;

  private final Bucket tokens;
  private final CircuitBreaker breaker;
  private final Duration cooldown;

  /** An open breaker allows one trial request after each cooldown. */
  EndpointGate(int requestsPerSecond, Duration cooldown) {
    this.cooldown = cooldown;
    tokens =
        Bucket.builder()
            .addLimit(
                limit ->
                    limit
                        .capacity(requestsPerSecond)
                        .refillGreedy(requestsPerSecond, Duration.ofSeconds(1)))
            .build();
    var config =
        CircuitBreakerConfig.custom()
            .slidingWindowSize(FAILURE_THRESHOLD)
            .failureRateThreshold(100)
            .waitDurationInOpenState(cooldown)
            .permittedNumberOfCallsInHalfOpenState(1)
            .recordResult(status -> status != Status.DELIVERED)
            .build();
    breaker = CircuitBreaker.of("endpoint", config);
  }

  /** Returns how long to wait. After zero, the caller must send and call {@link #onResult}. */
  Duration tryAcquire() {
    if (!breaker.tryAcquirePermission()) {
      return cooldown;
    }
    var probe = tokens.tryConsumeAndReturnRemaining(1);
    if (!probe.isConsumed()) {
      breaker.releasePermission();
    }
    return Duration.ofNanos(probe.getNanosToWaitForRefill());
  }

  void onResult(Status status) {
    breaker.onResult(0, TimeUnit.MILLISECONDS, status);
  }
}
