package io.millrace.pools;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Runs short tasks back to back on a few threads, and adds a thread when one of them blocks.
 *
 * <p>Replicating a batch takes about ten tasks, and waking a thread costs more than most of them.
 * So a task waits for a thread that is already running, as in Go's scheduler. A task that knows it
 * will block calls {@link #beforeBlocking}. For the others, a monitor adds a thread whenever a task
 * has been queued for a whole tick. Tasks may therefore block, and may wait for each other.
 *
 * <p>Thread-safe. Neither the queue nor the thread count is limited here; submit tasks through a
 * {@link LimitedExecutor}.
 */
final class RunQueue implements Executor {

  private final Executor threads;
  private final int parallelism;
  private final long tickNanos;
  private final ThreadLocal<Runner> current = new ThreadLocal<>();
  private final ThreadLocal<List<Runnable>> heldBack = new ThreadLocal<>();

  @GuardedBy("this")
  private final Queue<Runnable> tasks = new ArrayDeque<>();

  @GuardedBy("this")
  private long submitted;

  @GuardedBy("this")
  private boolean monitoring;

  /** The runners that are expected to take another task soon. */
  @GuardedBy("this")
  private final Set<Runner> active = new HashSet<>();

  /**
   * @param threads must start each task at once
   * @param parallelism the number of threads to use while no task blocks
   */
  RunQueue(Executor threads, int parallelism, long tickNanos) {
    this.threads = threads;
    this.parallelism = parallelism;
    this.tickNanos = tickNanos;
  }

  @Override
  public void execute(Runnable task) {
    List<Runnable> batch = heldBack.get();
    if (batch == null) {
      submit(List.of(task));
    } else {
      batch.add(task);
    }
  }

  /** Implements {@link RaftPools#submitTogether}. */
  void submitTogether(Runnable action) {
    if (heldBack.get() != null) {
      action.run();
      return;
    }
    List<Runnable> batch = new ArrayList<>();
    heldBack.set(batch);
    try {
      action.run();
    } finally {
      heldBack.set(null);
      if (!batch.isEmpty()) {
        submit(batch);
      }
    }
  }

  private void submit(List<Runnable> batch) {
    boolean startMonitor;
    synchronized (this) {
      tasks.addAll(batch);
      submitted += batch.size();
      startMonitor = !monitoring;
      monitoring = true;
    }
    addRunnerIfNeeded();
    if (startMonitor) {
      threads.execute(this::monitor);
    }
  }

  /** Lets another thread run the queued tasks. Has no effect outside a task of this queue. */
  void beforeBlocking() {
    Runner runner = current.get();
    if (runner == null) {
      return;
    }
    synchronized (this) {
      active.remove(runner);
      runner.hasBlocked = true;
    }
    addRunnerIfNeeded();
  }

  private void addRunnerIfNeeded() {
    Runner runner;
    synchronized (this) {
      if (tasks.isEmpty() || active.size() >= parallelism) {
        return;
      }
      runner = new Runner();
      active.add(runner);
    }
    threads.execute(runner); // Outside the lock, which the woken thread needs first.
  }

  private synchronized @Nullable Runnable nextTask(Runner runner) {
    boolean replaced = runner.hasBlocked && active.size() >= parallelism;
    runner.hasBlocked = false;
    Runnable task = replaced ? null : tasks.poll();
    if (task == null) {
      active.remove(runner);
    } else {
      active.add(runner);
    }
    return task;
  }

  /** Runs until the queue has been idle for a tick. */
  private void monitor() {
    long submittedAtLastTick = 0;
    while (true) {
      LockSupport.parkNanos(tickNanos);
      synchronized (this) {
        if (submitted == submittedAtLastTick && tasks.isEmpty()) {
          monitoring = false;
          return;
        }
        long started = submitted - tasks.size();
        if (started < submittedAtLastTick) {
          active.clear();
        }
        submittedAtLastTick = submitted;
      }
      addRunnerIfNeeded();
    }
  }

  private final class Runner implements Runnable {
    /** Whether its current task has called {@link #beforeBlocking}. */
    boolean hasBlocked;

    @Override
    public void run() {
      current.set(this);
      for (Runnable task = nextTask(this); task != null; task = nextTask(this)) {
        task.run(); // If it throws, the monitor replaces this runner like a blocked one.
      }
    }
  }
}
