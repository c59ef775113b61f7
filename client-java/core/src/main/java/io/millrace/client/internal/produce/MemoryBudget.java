package io.millrace.client.internal.produce;

import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Limits the memory of a producer's unacknowledged records. Thread-safe. A reservation is one
 * compare-and-set, and a batch needs only a few.
 */
final class MemoryBudget {

  private final long limit;
  private final AtomicLong used = new AtomicLong();
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition released = lock.newCondition();
  private volatile int waiting;
  private boolean closed;

  MemoryBudget(long limit) {
    this.limit = limit;
  }

  boolean tryReserve(long bytes) {
    long now = used.get();
    while (now + bytes <= limit) {
      if (used.compareAndSet(now, now + bytes)) {
        return true;
      }
      now = used.get();
    }
    return false;
  }

  /**
   * Reserves even beyond the limit, for bytes whose earlier reservation is about to be released.
   */
  void reserve(long bytes) {
    used.addAndGet(bytes);
  }

  void release(long bytes) {
    used.addAndGet(-bytes);
    if (waiting > 0) {
      signal();
    }
  }

  private void signal() {
    lock.lock();
    try {
      released.signalAll();
    } finally {
      lock.unlock();
    }
  }

  /**
   * Waits up to {@code nanos} until the bytes are free, and returns the remaining time. The caller
   * must still reserve them.
   */
  long awaitFree(long bytes, long nanos) throws InterruptedException {
    lock.lock();
    try {
      // Increment before checking, so that a concurrent release sees the waiter and signals.
      waiting++;
      long left = nanos;
      while (!closed && left > 0 && used.get() + bytes > limit) {
        left = released.awaitNanos(left);
      }
      return left;
    } finally {
      waiting--;
      lock.unlock();
    }
  }

  /** Wakes all waiting threads. */
  void close() {
    lock.lock();
    try {
      closed = true;
      released.signalAll();
    } finally {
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
