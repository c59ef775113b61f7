package io.millrace.pools;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;

/**
 * Passes a limited number of tasks at a time to another executor, and queues the rest in order.
 * With a limit of one, each task happens-before the next. Thread-safe.
 */
final class LimitedExecutor implements Executor {

  private final Executor delegate;

  @GuardedBy("this")
  private final Queue<Runnable> waiting = new ArrayDeque<>();

  @GuardedBy("this")
  private int permits;

  LimitedExecutor(Executor delegate, int limit) {
    this.delegate = delegate;
    this.permits = limit;
  }

  @Override
  public void execute(Runnable task) {
    synchronized (this) {
      if (permits == 0) {
        waiting.add(task);
        return;
      }
      permits--;
    }
    delegate.execute(() -> runFrom(task));
  }

  private void runFrom(Runnable first) {
    for (Runnable task = first; task != null; task = nextOrRelease()) {
      RaftPools.runReportingFailure(task);
    }
  }

  private synchronized Runnable nextOrRelease() {
    Runnable next = waiting.poll();
    if (next == null) {
      permits++;
    }
    return next;
  }
}
