package io.millrace.tools.cli;

import java.time.Duration;

/** Polls for conditions that offer no notification, such as the state of another process. */
public final class Waits {
  private static final long POLL_MILLIS = 20;
  private static final long WORK_POLL_MILLIS = 200;

  private Waits() {}

  /** A condition whose evaluation may block or throw. */
  public interface Condition<E extends Exception> {
    boolean holds() throws E, InterruptedException;
  }

  /** Work that the cluster does in the background. */
  public interface Work {
    /** Describes the remaining work, or returns an empty string if there is none. */
    String remaining() throws InterruptedException;
  }

  /** Waits until the condition holds. Returns false on timeout. */
  public static <E extends Exception> boolean until(Duration timeout, Condition<E> condition)
      throws E, InterruptedException {
    return until(timeout, POLL_MILLIS, condition);
  }

  /**
   * Checks the condition until it holds, at first often, and later every {@code pollMillis}.
   * Returns false on timeout.
   */
  public static <E extends Exception> boolean until(
      Duration timeout, long pollMillis, Condition<E> condition) throws E, InterruptedException {
    long deadline = System.nanoTime() + timeout.toNanos();
    for (long pause = 1; !condition.holds(); pause = Math.min(pollMillis, pause + 1 + pause / 4)) {
      if (System.nanoTime() - deadline >= 0) {
        return false;
      }
      Thread.sleep(pause);
    }
    return true;
  }

  /**
   * Polls until no work remains, and shows the remaining work as progress.
   *
   * @return what remains at the timeout, or an empty string
   */
  public static String untilDone(Duration timeout, Work work, Progress progress)
      throws InterruptedException {
    long deadline = System.nanoTime() + timeout.toNanos();
    String remaining = work.remaining();
    while (!remaining.isEmpty() && System.nanoTime() - deadline < 0) {
      if (progress.due()) {
        progress.show(remaining);
      }
      Thread.sleep(WORK_POLL_MILLIS);
      remaining = work.remaining();
    }
    progress.clear();
    return remaining;
  }
}
