package io.millrace.broker.net;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Meters;
import java.util.ArrayDeque;
import java.util.Deque;

/**
 * A memory budget for partly received frames, with first-come-first-served waiting.
 *
 * <p>A connection reserves a whole frame at once. Incremental reservations could deadlock, with
 * every connection holding half a frame. Thread-safe.
 */
final class FrameBudget {

  private final ByteBudget budget;
  private final Deque<Grant> waiting = new ArrayDeque<>();

  FrameBudget(long limit) {
    this.budget = new ByteBudget(limit);
  }

  /** A reservation that is granted or waiting. */
  final class Grant {

    private final long bytes;
    private final Runnable onGranted;
    private State state = State.WAITING;

    private Grant(long bytes, Runnable onGranted) {
      this.bytes = bytes;
      this.onGranted = onGranted;
    }

    boolean isGranted() {
      synchronized (FrameBudget.this) {
        return state == State.GRANTED;
      }
    }

    /** Frees the bytes or stops waiting. Idempotent. */
    void release() {
      FrameBudget.this.release(this);
    }
  }

  private enum State {
    WAITING,
    GRANTED,
    RELEASED
  }

  /**
   * Reserves bytes now, or queues the reservation.
   *
   * @param onGranted runs only for a queued reservation, on the thread that freed the memory
   */
  synchronized Grant reserve(long bytes, Runnable onGranted) {
    Grant grant = new Grant(Math.min(bytes, limit()), onGranted);
    if (waiting.isEmpty() && budget.tryAcquire(grant.bytes)) {
      grant.state = State.GRANTED;
    } else {
      waiting.add(grant);
    }
    return grant;
  }

  private void release(Grant released) {
    Deque<Grant> granted = new ArrayDeque<>();
    synchronized (this) {
      switch (released.state) {
        case GRANTED -> budget.release(released.bytes);
        case WAITING -> waiting.remove(released);
        case RELEASED -> {
          return;
        }
      }
      released.state = State.RELEASED;
      while (!waiting.isEmpty() && budget.tryAcquire(waiting.peek().bytes)) {
        Grant next = waiting.poll();
        next.state = State.GRANTED;
        granted.add(next);
      }
    }
    granted.forEach(grant -> grant.onGranted.run());
  }

  void register(MeterRegistry meters, String name) {
    Meters.budget(meters, name, budget);
  }

  synchronized long used() {
    return budget.used();
  }

  long limit() {
    return budget.limit();
  }

  synchronized int waitingCount() {
    return waiting.size();
  }
}
