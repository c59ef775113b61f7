package io.millrace.client.internal.engine;

import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Holds back first attempts while a dependency is down for all records (Nygard, <i>Release It!</i>,
 * "Circuit Breaker"). A call that reports an unavailable dependency is <em>refused</em>.
 *
 * <pre>
 * closed --1,000 calls in a row are refused--&gt; open --any other result--&gt; closed
 * </pre>
 *
 * <p>While the breaker is open, first attempts share the {@link RetryBudget}. Otherwise, an outage
 * would run through the whole backlog. In the worst case, a run of over 1,000 records needs a
 * dependency that the later ones do not. Those then wait while the run is passed at five to ten
 * records a second.
 *
 * <p>A refusal with a {@code retryAfter} pauses all calls, whether or not the breaker is open.
 *
 * <p>Times are in nanoseconds of the engine's clock. Guarded by the session lock.
 */
final class CircuitBreaker {

  private static final int REFUSALS_TO_OPEN = 1_000;

  /** Without a call for this long, nothing waits. Another consumer may have done the jobs. */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final Counters counters;
  private long refusalsInARow;
  private long pausedUntilNanos;
  private long lastRefusalNanos;
  private Optional<Stall> outage = Optional.empty();

  CircuitBreaker(Counters counters) {
    this.counters = counters;
  }

  boolean isOpen() {
    return refusalsInARow >= REFUSALS_TO_OPEN;
  }

  /** Returns the time before which no call may start. */
  long pausedUntilNanos() {
    return pausedUntilNanos;
  }

  /** Notes a call that was not refused. */
  void responded() {
    refusalsInARow = 0;
  }

  void refused(long now) {
    counters.outages += refusalsInARow++ == 0 ? 1 : 0;
    lastRefusalNanos = now;
  }

  /** Notes that records have to wait because of a refusal. */
  void recordsWait(Failure failure, long now) {
    long retryAfterNanos = failure.retryAfterNanos();
    if (retryAfterNanos > 0) {
      pausedUntilNanos = Math.max(pausedUntilNanos, now + retryAfterNanos);
    }
    if (outage.isEmpty() && holdsBack(now)) {
      outage = Optional.of(new Stall(now, "waiting for a dependency: " + failure.reason()));
    }
  }

  /** Returns whether first attempts are limited or paused. */
  boolean holdsBack(long now) {
    return isOpen() || now < pausedUntilNanos;
  }

  /** Returns since when and why first attempts are held back. */
  Optional<Stall> outage(long now) {
    boolean idle = now >= Math.max(pausedUntilNanos, lastRefusalNanos) + IDLE_NANOS;
    if (idle || (refusalsInARow == 0 && now >= pausedUntilNanos)) {
      outage = Optional.empty();
    }
    return outage;
  }
}
