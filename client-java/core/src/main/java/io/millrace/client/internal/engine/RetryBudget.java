package io.millrace.client.internal.engine;

import java.util.concurrent.TimeUnit;

/**
 * Limits failed retries to ten a second. Without a limit, an outage or a rate limit would be met
 * with a whole backlog every few seconds. The limit applies to a {@link Lane}:
 *
 * <pre>
 * UNAVAILABLE, UNAVAILABLE_ALONE    always
 * RETRY                             while most new records fail, scored as in gRPC (gRFC A6)
 * all                               while the {@link CircuitBreaker} is open
 * </pre>
 *
 * <p>A limited call reserves a tenth of a second when it starts, and gets that back unless it
 * fails. Each such call that does not fail allows one more reservation at a time. So the retries
 * that run at once double in each round trip after an outage, as in TCP's slow start.
 *
 * <p>In the worst case, n records keep failing. A good record in their lane then waits n / 10
 * seconds for its turn.
 *
 * <p>Times are in nanoseconds of the engine's clock. Guarded by the session lock.
 */
final class RetryBudget {

  private static final int MAX_SCORE = 20;
  private static final long COST_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** Bounds the delay after a slow retry, or after many that have failed at once. */
  private static final long MAX_DELAY_NANOS = TimeUnit.SECONDS.toNanos(5);

  private final CircuitBreaker breaker;

  /** Rises when a new record fails, and falls when one succeeds. */
  private int score;

  /** The time up to which the budget is spent or reserved. */
  private long spentUntilNanos;

  /** The limited calls that have ended since one has failed. */
  private long callsSinceFailure;

  /**
   * After a retry has failed, no other starts for as long as that call took. Otherwise, a few
   * records that each run into a timeout would occupy all workers, and new ones would barely run.
   */
  private long restUntilNanos;

  RetryBudget(CircuitBreaker breaker) {
    this.breaker = breaker;
  }

  private boolean limits(Lane lane) {
    return switch (lane) {
      case NEW -> breaker.isOpen();
      case RETRY -> breaker.isOpen() || score > MAX_SCORE / 2;
      case UNAVAILABLE, UNAVAILABLE_ALONE -> true;
    };
  }

  /** Returns the time before which no call of a lane may start. */
  long startNanos(Lane lane) {
    long affordable = limits(lane) ? spentUntilNanos - callsSinceFailure * COST_NANOS : 0;
    return lane == Lane.NEW && !breaker.isOpen() ? 0 : Math.max(affordable, restUntilNanos);
  }

  /** Returns how many calls of a lane may start now. */
  int allowance(Lane lane, long now) {
    if (now < startNanos(lane)) {
      return 0;
    }
    long reserved = Math.max(0, spentUntilNanos - now + COST_NANOS - 1) / COST_NANOS;
    return limits(lane) ? (int) (callsSinceFailure + 1 - reserved) : Integer.MAX_VALUE;
  }

  void callStarted(HeldRecord first, long now) {
    first.hasReservation = limits(first.lane);
    if (first.hasReservation) {
      spentUntilNanos = Math.max(spentUntilNanos, now) + COST_NANOS;
    }
  }

  /** Returns the reservation of a call, whatever its result. */
  void callEnded(HeldRecord first) {
    if (first.hasReservation) {
      first.hasReservation = false;
      spentUntilNanos -= COST_NANOS;
      callsSinceFailure = Math.min(callsSinceFailure + 1, Integer.MAX_VALUE - 1);
    }
  }

  /** Notes a success. A record is new until it has failed alone. */
  void succeeded(boolean isNew) {
    score = Math.max(0, score - (isNew ? 1 : 0));
  }

  /** Notes that a record has failed alone, before it moves to the given lane. */
  void failed(HeldRecord record, Lane next, long now) {
    score = Math.min(MAX_SCORE, score + (record.failedAlone ? 0 : 1));
    record.failedAlone = true;
    if (record.isRetry()) {
      restUntilNanos = now + Math.min(now - record.startedNanos, MAX_DELAY_NANOS);
    }
    if (limits(record.isRetry() ? next : Lane.NEW)) {
      callsSinceFailure = 0;
      spentUntilNanos =
          Math.min(Math.max(spentUntilNanos, now) + COST_NANOS, now + MAX_DELAY_NANOS);
    }
  }
}
