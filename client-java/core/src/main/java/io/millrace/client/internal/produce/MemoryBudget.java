package io.millrace.client.internal.produce;

import io.millrace.client.internal.util.CallbackExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Limits the memory of a producer's unacknowledged records. Thread-safe. A reservation is one
 * compare-and-set, and a batch needs only a few.
 *
 * <p>The sender thread releases a record's memory before its callbacks run, so a callback can wait
 * for space. Callbacks that have yet to run hold memory too. When they are more than two buffers
 * behind, only the callback thread can reserve.
 */
final class MemoryBudget {

  private final long limit;
  private final CallbackExecutor callbacks;
  private final AtomicLong used = new AtomicLong();
  private final AtomicLong awaitingCallbacks = new AtomicLong();
  private final AtomicLong releases = new AtomicLong();
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition released = lock.newCondition();
  private volatile int waiting;

  MemoryBudget(long limit, CallbackExecutor callbacks) {
    this.limit = limit;
    this.callbacks = callbacks;
  }

  /**
   * Reserves if any space is free, so the last reservation can exceed the limit. If a large record
   * had to fit, the small records of other threads would always take the space first.
   */
  boolean tryReserve(long bytes) {
    return !waitsForCallbacks()
        && used.getAndUpdate(now -> now < limit ? now + bytes : now) < limit;
  }

  /**
   * Returns whether only the last eighth is free. That is left to the partitions that keep up, so
   * that one which cannot send does not block the sends to all others.
   */
  boolean isNearlyFull() {
    return used.get() >= limit - limit / 8;
  }

  boolean waitsForCallbacks() {
    return awaitingCallbacks.get() / 2 > limit && !callbacks.onCallbackThread();
  }

  /**
   * Reserves even beyond the limit, for bytes whose earlier reservation is about to be released.
   */
  void reserve(long bytes) {
    used.addAndGet(bytes);
  }

  void release(long bytes) {
    used.addAndGet(-bytes);
    wakeWaiters();
  }

  /** Releases the memory of finished records, and completes them on the callback thread. */
  void releaseAndComplete(long bytes, Runnable completeFutures) {
    awaitingCallbacks.addAndGet(bytes);
    release(bytes);
    callbacks.execute(
        () -> {
          completeFutures.run();
          awaitingCallbacks.addAndGet(-bytes);
          wakeWaiters();
        });
  }

  void wakeWaiters() {
    releases.incrementAndGet();
    if (waiting > 0) {
      lock.lock();
      try {
        released.signalAll();
      } finally {
        lock.unlock();
      }
    }
  }

  /** Returns a number that changes whenever a failed reservation is worth another try. */
  long releases() {
    return releases.get();
  }

  /** Waits until {@link #releases} differs from {@code seen}. Returns false on timeout. */
  boolean awaitRelease(long seen, long millis) throws InterruptedException {
    lock.lockInterruptibly();
    try {
      // Increment before checking, so that a concurrent release sees the waiter and signals.
      waiting++;
      long left = TimeUnit.MILLISECONDS.toNanos(millis);
      while (left > 0 && releases.get() == seen) {
        left = released.awaitNanos(left);
      }
      return left > 0;
    } finally {
      waiting--;
      lock.unlock();
    }
  }

  long used() {
    return used.get();
  }

  long limit() {
    return limit;
  }
}
