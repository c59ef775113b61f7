package io.millrace.broker.net;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Meters;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/**
 * A memory budget for partly received frames, with first-come-first-served waiting.
 *
 * <p>A connection reserves a whole frame at once. Incremental reservations could deadlock, with
 * every connection holding half a frame.
 *
 * <p>A user who holds half of the budget is passed over. Otherwise, 250 connections that announce a
 * large frame and never send it would make everyone else wait for 250 timeouts. Thread-safe.
 */
final class FrameBudget {

  private final ByteBudget budget;

  @GuardedBy("this")
  private final Deque<Grant> waiting = new ArrayDeque<>();

  /** Has no entry for an account that holds nothing. */
  @GuardedBy("this")
  private final Map<Account, Long> held = new HashMap<>();

  FrameBudget(long limit) {
    this.budget = new ByteBudget(limit);
  }

  /** A reservation that is granted or waiting. */
  final class Grant {

    private final Account account;
    private final long bytes;
    private final Runnable onGranted;
    private State state = State.WAITING; // Guarded by the budget's lock.

    private Grant(Account account, long bytes, Runnable onGranted) {
      this.account = account;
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
  synchronized Grant reserve(Account account, long bytes, Runnable onGranted) {
    Grant grant = new Grant(account, Math.min(bytes, limit()), onGranted);
    waiting.add(grant);
    grantWaiting(); // No earlier reservation can succeed now, because nothing was freed.
    return grant;
  }

  private void release(Grant released) {
    List<Grant> granted;
    synchronized (this) {
      switch (released.state) {
        case GRANTED -> {
          budget.release(released.bytes);
          held.compute(
              released.account,
              (account, bytes) -> bytes == released.bytes ? null : bytes - released.bytes);
        }
        case WAITING -> waiting.remove(released);
        case RELEASED -> {
          return;
        }
      }
      released.state = State.RELEASED;
      granted = grantWaiting();
    }
    granted.forEach(grant -> grant.onGranted.run());
  }

  @GuardedBy("this")
  private List<Grant> grantWaiting() {
    List<Grant> granted = new ArrayList<>();
    for (Iterator<Grant> queue = waiting.iterator(); queue.hasNext(); ) {
      Grant next = queue.next();
      if (exceedsShare(next)) {
        continue;
      }
      if (!budget.tryAcquire(next.bytes)) {
        break;
      }
      queue.remove();
      held.merge(next.account, next.bytes, Long::sum);
      next.state = State.GRANTED;
      granted.add(next);
    }
    return granted;
  }

  @GuardedBy("this")
  private boolean exceedsShare(Grant grant) {
    Long bytes = held.get(grant.account);
    return !grant.account.administrator() && bytes != null && bytes + grant.bytes > limit() / 2;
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
