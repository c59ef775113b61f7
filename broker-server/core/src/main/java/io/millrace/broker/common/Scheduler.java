package io.millrace.broker.common;

/**
 * A clock and timer that tests can replace. Thread-safe. Tasks share a thread and must not block.
 */
public interface Scheduler {

  /** Returns monotonic milliseconds with an arbitrary origin. */
  long nowMillis();

  Scheduled schedule(long delayMillis, Runnable task);

  /** A scheduled task. */
  interface Scheduled {
    /** Cancels the task unless it has already started. */
    void cancel();
  }
}
