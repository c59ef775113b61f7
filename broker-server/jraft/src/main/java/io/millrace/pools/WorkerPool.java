package io.millrace.pools;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * Runs blocking tasks on as few threads as possible. A thread is added only when all others are
 * busy, and the most recently idle thread is reused first.
 *
 * <p>A {@code ThreadPoolExecutor} cannot do this: with a queue it starts core threads while others
 * are idle, and without one it rejects tasks at its maximum.
 *
 * <p>Thread-safe. The daemon threads exit after ten idle seconds. An exception from a task is
 * logged, and an {@code Error} goes to the uncaught exception handler.
 */
public final class WorkerPool implements Executor {

  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final String name;
  private final int maxThreads;
  private final long idleNanos;
  private final ReentrantLock lock = new ReentrantLock();

  @GuardedBy("lock")
  private final ArrayDeque<Runnable> waiting = new ArrayDeque<>();

  @GuardedBy("lock")
  private final ArrayDeque<Worker> idle = new ArrayDeque<>();

  @GuardedBy("lock")
  private int threads;

  @GuardedBy("lock")
  private long started;

  public WorkerPool(String name, int maxThreads) {
    this(name, maxThreads, IDLE_NANOS);
  }

  public WorkerPool(String name, int maxThreads, long idleNanos) {
    if (maxThreads < 1) {
      throw new IllegalArgumentException("maxThreads must be positive: " + maxThreads);
    }
    this.name = name;
    this.maxThreads = maxThreads;
    this.idleNanos = idleNanos;
  }

  @Override
  public void execute(Runnable task) {
    requireNonNull(task, "task");
    Worker worker;
    // Decide under the lock: after it, a reused worker may already have run the task and exited.
    boolean reused;
    lock.lock();
    try {
      worker = idle.pollLast();
      reused = worker != null;
      if (worker != null) {
        worker.next = task;
      } else if (threads < maxThreads) {
        threads++;
        worker = new Worker(task, name + "-" + ++started);
      } else {
        waiting.add(task);
        return;
      }
    } finally {
      lock.unlock();
    }
    if (reused) {
      LockSupport.unpark(worker);
    } else {
      worker.start();
    }
  }

  /** Returns the number of live threads, including idle ones. */
  public int threads() {
    lock.lock();
    try {
      return threads;
    } finally {
      lock.unlock();
    }
  }

  int idleThreads() {
    lock.lock();
    try {
      return idle.size();
    } finally {
      lock.unlock();
    }
  }

  private final class Worker extends Thread {
    /** Assigned under the lock while this worker is idle. */
    volatile Runnable next;

    Worker(Runnable first, String threadName) {
      super(null, null, threadName);
      next = first;
      setDaemon(true);
    }

    @Override
    public void run() {
      for (Runnable task = next; task != null; task = await()) {
        RaftPools.runReportingFailure(task);
      }
    }

    /** Returns the next task, or null if this thread should exit. */
    private @Nullable Runnable await() {
      lock.lock();
      try {
        next = waiting.poll();
        if (next != null) {
          return next;
        }
        idle.addLast(this);
      } finally {
        lock.unlock();
      }
      long end = System.nanoTime() + idleNanos;
      while (true) {
        long rest = end - System.nanoTime();
        lock.lock();
        try {
          // Check after locking, because waiting for the lock can consume the unpark permit.
          if (next != null) {
            return next;
          }
          if (rest <= 0) {
            retire();
            return null;
          }
        } finally {
          lock.unlock();
        }
        // Clear an interrupt left by a task, or parking would return immediately.
        Thread.interrupted();
        LockSupport.parkNanos(WorkerPool.this, rest);
      }
    }

    /** Removes this idle worker. */
    @GuardedBy("lock")
    private void retire() {
      idle.remove(this);
      threads--;
    }
  }
}
