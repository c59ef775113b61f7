package io.millrace.broker.common;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Counts the bytes in use for one purpose against a limit. The broker has one budget for each kind
 * of memory that clients can make it hold, so that no client can exhaust the heap.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class ByteBudget {

  private final long limit;
  private final AtomicLong used = new AtomicLong();

  /** Creates an empty budget of {@code limit} bytes, which must be positive. */
  public ByteBudget(long limit) {
    if (limit < 1) {
      throw new IllegalArgumentException("A byte budget must be at least 1, but is " + limit);
    }
    this.limit = limit;
  }

  /**
   * Acquires all of the bytes or none. A request larger than the limit succeeds when the budget is
   * unused, because it could never succeed otherwise.
   */
  public boolean tryAcquire(long bytes) {
    while (true) {
      long current = used.get();
      if (current != 0 && current + bytes > limit) {
        return false;
      }
      if (used.compareAndSet(current, current + bytes)) {
        return true;
      }
    }
  }

  /** Counts memory that is already allocated, even if that exceeds the limit. */
  public void charge(long bytes) {
    used.addAndGet(bytes);
  }

  public void release(long bytes) {
    used.addAndGet(-bytes);
  }

  /** Returns the bytes left, which is negative if {@link #charge} has exceeded the limit. */
  public long available() {
    return limit - used.get();
  }

  public long used() {
    return used.get();
  }

  public long limit() {
    return limit;
  }
}
