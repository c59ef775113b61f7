package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.CircuitBreaker;
import io.millrace.client.internal.util.Ticks;
import java.util.BitSet;

/**
 * The state machine of a {@link CircuitBreaker}.
 *
 * <pre>
 *   CLOSED --too many failures--&gt; OPEN --timeout--&gt; HALF_OPEN --trials pass--&gt; CLOSED
 *                                  ^                    |
 *                                  +----trials fail-----+
 * </pre>
 *
 * <p>Each transition starts a new phase. The result of an attempt from an earlier phase is ignored.
 * Not thread-safe.
 */
final class CircuitState {

  enum State {
    CLOSED,
    OPEN,
    HALF_OPEN
  }

  private final CircuitBreaker config;
  private final BitSet failed;
  private State state = State.CLOSED;
  private int phase;
  private int samples;
  private int next;
  private long openUntilNanos;
  private long failingSinceNanos;
  private int trialsStarted;
  private int trialsSucceeded;
  private int trialsFailed;
  private long openCount;

  CircuitState(CircuitBreaker config) {
    this.config = config;
    this.failed = new BitSet(config.windowSize());
  }

  /** Returns the phase to report the result with, or -1 if no attempt is allowed now. */
  int begin(long nowNanos) {
    if (state == State.OPEN && nowNanos >= openUntilNanos) {
      enter(State.HALF_OPEN);
      trialsStarted = 0;
      trialsSucceeded = 0;
      trialsFailed = 0;
    }
    if (state == State.OPEN || state == State.HALF_OPEN && trialsStarted >= config.trials()) {
      return -1;
    }
    trialsStarted++;
    return phase;
  }

  /** Ends an attempt that counts as neither a success nor a failure. */
  void ignored(int startPhase) {
    if (state == State.HALF_OPEN && startPhase == phase) {
      trialsStarted--;
    }
  }

  void succeeded(int startPhase) {
    if (startPhase != phase) {
      return;
    }
    if (state == State.CLOSED) {
      recordOutcome(false);
    } else if (state == State.HALF_OPEN) {
      trialsSucceeded++;
      closeIfTrialsDone();
    }
  }

  private void closeIfTrialsDone() {
    if (trialsSucceeded + trialsFailed >= config.trials()) {
      enter(State.CLOSED);
      failed.clear();
      samples = 0;
      next = 0;
    }
  }

  void failed(int startPhase, long nowNanos) {
    if (startPhase != phase) {
      return;
    }
    if (state == State.CLOSED) {
      recordOutcome(true);
      boolean enough = samples >= config.windowSize();
      if (enough && failed.cardinality() >= config.failureRatio() * config.windowSize()) {
        open(nowNanos);
      }
    } else if (state == State.HALF_OPEN) {
      trialsFailed++;
      if (trialsFailed >= config.failureRatio() * config.trials()) {
        open(nowNanos);
      } else {
        closeIfTrialsDone();
      }
    }
  }

  private void recordOutcome(boolean failure) {
    failed.set(next, failure);
    next = (next + 1) % config.windowSize();
    samples = Math.min(config.windowSize(), samples + 1);
  }

  private void open(long nowNanos) {
    if (state == State.CLOSED) {
      failingSinceNanos = nowNanos;
    }
    enter(State.OPEN);
    openCount++;
    openUntilNanos = nowNanos + config.openDuration().toNanos();
  }

  private void enter(State newState) {
    state = newState;
    phase++;
  }

  State state() {
    return state;
  }

  /** Returns when the open breaker allows trials, or {@link Ticks#NEVER} in other states. */
  long retryNanos() {
    return state == State.OPEN ? openUntilNanos : Ticks.NEVER;
  }

  /** Returns when the breaker last left {@link State#CLOSED}. */
  long failingSinceNanos() {
    return failingSinceNanos;
  }

  long openCount() {
    return openCount;
  }
}
