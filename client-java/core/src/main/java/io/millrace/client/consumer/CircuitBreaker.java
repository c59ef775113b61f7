package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;
import java.time.Duration;

/**
 * Suspends delivery when most records fail, which usually means that a dependency is down.
 * Permanent failures are not counted, and neither are the retries of a record whose neighbours
 * succeed. The pattern is from Nygard, <i>Release It!</i>
 *
 * @param windowSize the number of recent attempts to evaluate; the breaker stays closed until the
 *     window is full
 * @param failureRatio the fraction of failed attempts that opens the breaker
 * @param openDuration how long delivery is suspended
 * @param trials the number of attempts made after that; the breaker reopens if {@code failureRatio}
 *     of them fail, and closes otherwise
 */
public record CircuitBreaker(
    int windowSize, double failureRatio, Duration openDuration, int trials) {

  /** Opens for 5 seconds when 80% of the last 50 attempts have failed. */
  public static final CircuitBreaker DEFAULT =
      new CircuitBreaker(50, 0.8, Duration.ofSeconds(5), 3);

  /** Never opens, because its failure ratio cannot be reached. */
  public static final CircuitBreaker DISABLED = new CircuitBreaker(50, 2, Duration.ofSeconds(5), 3);

  public CircuitBreaker {
    Checks.between("windowSize", windowSize, 1, 100_000);
    Checks.notNegative("failureRatio", failureRatio);
    Checks.between("openDuration", openDuration, Duration.ofMillis(1), Duration.ofHours(1));
    Checks.between("trials", trials, 1, 1_000);
  }
}
