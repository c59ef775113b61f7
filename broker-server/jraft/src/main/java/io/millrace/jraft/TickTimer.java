package io.millrace.jraft;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.pools.RaftPools;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Delayed;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A timer that rounds deadlines to ticks, so that the timers of hundreds of Raft groups share one
 * wake-up. Long delays are rounded to a multiple of the tick. Unlike a timer wheel, it does not
 * wake up for empty ticks.
 *
 * <p>Thread-safe. One daemon thread passes due tasks to a pool in chunks, so a blocked task delays
 * at most {@link #TASKS_PER_RUN} others. Exceptions from tasks are logged.
 */
public final class TickTimer {

  private static final Logger LOG = LoggerFactory.getLogger(TickTimer.class);

  /** Delays of at least this length use the coarser rounding. */
  static final long LONG_DELAY_MILLIS = 200;

  private static final ThreadLocal<Run> CURRENT = new ThreadLocal<>();

  /** The maximum number of tasks in one chunk. */
  static final int TASKS_PER_RUN = 8;

  private final String threadName;
  private final long tickNanos;
  private final Executor pool;
  private final long beginning = System.nanoTime();
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition earlier = lock.newCondition();

  @GuardedBy("lock")
  private final TreeMap<Long, List<RunnableFuture<?>>> byTick = new TreeMap<>();

  @GuardedBy("lock")
  private boolean started;

  TickTimer(String threadName, long tickMillis, Executor pool) {
    this.threadName = threadName;
    this.tickNanos = TimeUnit.MILLISECONDS.toNanos(tickMillis);
    this.pool = pool;
  }

  /**
   * Runs the action once, at the first tick at or after its deadline.
   *
   * @param longTicks a long delay is rounded up to a multiple of this number of ticks
   */
  Task schedule(Runnable action, long delay, TimeUnit unit, int longTicks) {
    return schedule(action, delay, unit, longTicks, false);
  }

  /**
   * Like {@link #schedule(Runnable, long, TimeUnit, int)}, but rounds a long delay to the nearest
   * multiple, so that a repeating task keeps its period.
   */
  Task scheduleAbout(Runnable action, long delay, TimeUnit unit, int longTicks) {
    return schedule(action, delay, unit, longTicks, true);
  }

  private Task schedule(
      Runnable action, long delay, TimeUnit unit, int longTicks, boolean nearest) {
    long dueNanos = System.nanoTime() - beginning + Math.max(0, unit.toNanos(delay));
    int grainTicks = unit.toMillis(delay) >= LONG_DELAY_MILLIS ? longTicks : 1;
    long tick = tickOf(dueNanos, grainTicks, nearest);
    Task task = new Task(action, dueNanos);
    runAt(beginning + tick * tickNanos, task);
    return task;
  }

  /** Takes the {@link System#nanoTime} of a tick. The simulation redirects this call. */
  private void runAt(long nanoTime, RunnableFuture<?> task) {
    long tick = (nanoTime - beginning) / tickNanos;
    lock.lock();
    try {
      if (!started) {
        started = true;
        Thread thread = new Thread(this::run, threadName);
        thread.setDaemon(true);
        thread.start();
      }
      boolean first = byTick.isEmpty() || tick < byTick.firstKey();
      byTick.computeIfAbsent(tick, t -> new ArrayList<>()).add(task);
      if (first) {
        earlier.signal();
      }
    } finally {
      lock.unlock();
    }
  }

  /** Rounds a deadline up, or to the nearest multiple of {@code grainTicks}. */
  long tickOf(long dueNanos, int grainTicks, boolean nearest) {
    long grainNanos = grainTicks * tickNanos;
    long upNanos = nearest && grainTicks > 1 ? grainNanos / 2 : grainNanos - 1;
    return (dueNanos + upNanos) / grainNanos * grainTicks;
  }

  private void run() {
    while (true) {
      try {
        start(awaitTick());
      } catch (InterruptedException e) {
        // Keep running: no group can elect a leader without this thread.
        LOG.warn("Ignoring an interrupt of {}", threadName);
      }
    }
  }

  private List<RunnableFuture<?>> awaitTick() throws InterruptedException {
    lock.lock();
    try {
      while (true) {
        if (byTick.isEmpty()) {
          earlier.await();
        } else {
          long waitNanos = byTick.firstKey() * tickNanos - (System.nanoTime() - beginning);
          if (waitNanos <= 0) {
            return byTick.pollFirstEntry().getValue();
          }
          earlier.awaitNanos(waitNanos);
        }
      }
    } finally {
      lock.unlock();
    }
  }

  private void start(List<RunnableFuture<?>> due) {
    due.removeIf(RunnableFuture::isCancelled);
    boolean alone = due.size() <= TASKS_PER_RUN;
    for (int from = 0; from < due.size(); from += TASKS_PER_RUN) {
      List<RunnableFuture<?>> chunk = due.subList(from, Math.min(due.size(), from + TASKS_PER_RUN));
      pool.execute(() -> runAll(chunk, alone));
    }
  }

  private static void runAll(List<RunnableFuture<?>> tasks, boolean alone) {
    Run run = new Run(alone);
    CURRENT.set(run);
    try {
      for (Runnable task : tasks) {
        task.run();
        runDeferred(run.afterTask);
      }
      runDeferred(run.atEnd);
    } finally {
      CURRENT.remove();
    }
  }

  private static void runDeferred(Deque<Runnable> actions) {
    for (Runnable next = actions.poll(); next != null; next = actions.poll()) {
      runDeferred(next);
    }
  }

  private static void runDeferred(Runnable action) {
    try {
      action.run();
    } catch (RuntimeException e) {
      LOG.error("Deferred timer action failed", e);
    }
  }

  /**
   * Runs the action on this thread after the current timer task has returned and released its
   * locks.
   *
   * @return false if the caller is not a timer task
   */
  public static boolean afterThisTask(Runnable action) {
    Run run = CURRENT.get();
    return run != null && run.afterTask.add(action);
  }

  /**
   * Runs the action on this thread after all tasks of the current tick, so that their messages can
   * be sent in one batch.
   *
   * @return false if the caller is not a timer task, or if the tick is spread over several threads
   */
  public static boolean atEndOfTick(Runnable action) {
    Run run = CURRENT.get();
    return run != null && run.alone && run.atEnd.add(action);
  }

  /** Returns whether the caller is a timer task, or an action that one has deferred. */
  public static boolean isInTask() {
    return CURRENT.get() != null;
  }

  /** The deferred actions of one chunk. Confined to the thread that runs it. */
  private static final class Run {
    final boolean alone;
    final Deque<Runnable> afterTask = new ArrayDeque<>();
    final Deque<Runnable> atEnd = new ArrayDeque<>();

    Run(boolean alone) {
      this.alone = alone;
    }
  }

  /**
   * A scheduled action. Unlike a plain {@code FutureTask}, it cannot be cancelled once it has
   * started, which JRaft relies on.
   */
  final class Task extends FutureTask<Object> implements ScheduledFuture<Object> {
    private final long dueNanos;
    private final AtomicBoolean claimed = new AtomicBoolean();

    private Task(Runnable action, long dueNanos) {
      super(action, null);
      this.dueNanos = dueNanos;
    }

    @Override
    public void run() {
      if (claimed.compareAndSet(false, true)) {
        super.run();
      }
    }

    @Override
    protected void setException(Throwable failure) {
      RaftPools.taskFailed(failure);
      super.setException(failure);
    }

    boolean isStarted() {
      return claimed.get() && !isCancelled();
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
      return claimed.compareAndSet(false, true) && super.cancel(false);
    }

    @Override
    public long getDelay(TimeUnit unit) {
      return unit.convert(dueNanos - (System.nanoTime() - beginning), TimeUnit.NANOSECONDS);
    }

    @Override
    public int compareTo(Delayed other) {
      return Long.compare(getDelay(TimeUnit.NANOSECONDS), other.getDelay(TimeUnit.NANOSECONDS));
    }
  }
}
