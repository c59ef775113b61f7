package io.millrace.client.internal.util;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * The reentrant lock that guards all state of one consumer. Code that holds it must not block or
 * call the application, and uses {@link #defer} for anything that might.
 */
public final class SessionLock {

  private final ReentrantLock lock = new ReentrantLock();
  private List<Runnable> deferred = new ArrayList<>();

  public void run(Runnable action) {
    lock.lock();
    try {
      action.run();
    } finally {
      unlock();
    }
  }

  public <T> T get(Supplier<T> action) {
    lock.lock();
    try {
      return action.get();
    } finally {
      unlock();
    }
  }

  /** Runs an action on this thread as soon as that does not hold the lock. */
  public void defer(Runnable action) {
    if (lock.isHeldByCurrentThread()) {
      deferred.add(action);
    } else {
      action.run();
    }
  }

  public Condition newCondition() {
    return lock.newCondition();
  }

  /**
   * Waits for a signal, an interrupt or a deadline in {@link Ticks}. The interrupt flag stays set.
   * Returns immediately if actions are deferred, so the caller must release the lock between waits.
   */
  public void await(Condition condition, long deadlineNanos) {
    try {
      if (deferred.isEmpty()) {
        condition.awaitNanos(deadlineNanos - Ticks.now());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Waits until {@code done} is true. Returns false at the deadline or after an interrupt. The
   * caller must not have deferred any actions.
   */
  public boolean awaitUntil(Condition changed, BooleanSupplier done, long deadlineNanos) {
    while (!done.getAsBoolean()) {
      if (Ticks.now() >= deadlineNanos || Thread.currentThread().isInterrupted()) {
        return false;
      }
      await(changed, deadlineNanos);
    }
    return true;
  }

  private void unlock() {
    List<Runnable> actions = List.of();
    if (lock.getHoldCount() == 1 && !deferred.isEmpty()) {
      actions = deferred;
      deferred = new ArrayList<>();
    }
    lock.unlock();
    actions.forEach(Runnable::run);
  }
}
