package io.millrace.client.internal.engine;

import java.util.concurrent.TimeUnit;

/**
 * Limits failed retries to ten a second while most new records fail. Without a limit, a long outage
 * or a rate limit would use up the attempts of a whole backlog within a minute. First attempts are
 * never limited. The score follows gRPC's retry throttling (gRFC A6).
 *
 * <p>While the limit applies, a retry reserves a tenth of a second when it starts, and gets that
 * back unless it fails. Each call that does not fail allows one more reservation at a time. So the
 * retries that run at once double in each round trip after an outage, as in TCP's slow start.
 *
 * <p>In the worst case everything fails, and a backlog of n records keeps its attempts for n / 10
 * seconds each. A good record that has failed once waits for its turn among those retries.
 *
 * <p>Times are in nanoseconds of the engine's clock. Guarded by the session lock.
 */
public final class RetryBudget {

  private static final int MAX_SCORE = 20;
  private static final long COST_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** Bounds the delay after a slow retry, or after many that have failed at once. */
  private static final long MAX_DELAY_NANOS = TimeUnit.SECONDS.toNanos(5);

  private final CircuitBreaker breaker;

  /** Rises when a new record fails, and falls when one succeeds. */
  private int score;

  /** The time up to which the budget is spent or reserved. */
  private long spentUntilNanos;

  private long callsSinceFailure;

  /**
   * After a retry has failed, no other starts for as long as that call took. Otherwise, a few
   * records that each run into a timeout would occupy all workers, and new ones would barely run.
   */
  private long restUntilNanos;

  RetryBudget(CircuitBreaker breaker) {
    this.breaker = breaker;
  }

  boolean isLimited() {
    return score > MAX_SCORE / 2;
  }

  /** Returns the time before which no retry may start. */
  public long nextRetryNanos() {
    long affordable = isLimited() ? spentUntilNanos - callsSinceFailure * COST_NANOS : 0;
    return Math.max(Math.max(affordable, restUntilNanos), breaker.retriesPausedUntilNanos());
  }

  /** Returns how many calls with retries may start now. */
  public int allowance(long now) {
    if (now < nextRetryNanos()) {
      return 0;
    }
    long reserved = Math.max(0, spentUntilNanos - now + COST_NANOS - 1) / COST_NANOS;
    return isLimited() ? (int) (callsSinceFailure + 1 - reserved) : Integer.MAX_VALUE;
  }

  void callStarted(HeldRecord first, long now) {
    if (first.isRetry && isLimited()) {
      spentUntilNanos = Math.max(spentUntilNanos, now) + COST_NANOS;
    }
  }

  /** Returns the reservation of a call, whatever its result. */
  public void callEnded(HeldRecord first) {
    callsSinceFailure = Math.min(callsSinceFailure + 1, Integer.MAX_VALUE - 1);
    if (first.isRetry && isLimited()) {
      spentUntilNanos -= COST_NANOS;
    }
  }

  /** Notes a success. A record is new until it has failed alone. */
  public void succeeded(boolean isNew) {
    score = Math.max(0, score - (isNew ? 1 : 0));
  }

  /** Notes that a record has failed alone and used an attempt. */
  public void failed(HeldRecord record, long now) {
    score = Math.min(MAX_SCORE, score + (record.failedAlone ? 0 : 1));
    record.failedAlone = true;
    callsSinceFailure = 0;
    if (record.isRetry) {
      restUntilNanos = now + Math.min(now - record.startedNanos, MAX_DELAY_NANOS);
      if (isLimited()) {
        spentUntilNanos =
            Math.min(Math.max(spentUntilNanos, now) + COST_NANOS, now + MAX_DELAY_NANOS);
      }
    }
  }
}
