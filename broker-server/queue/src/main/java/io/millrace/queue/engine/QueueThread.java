package io.millrace.queue.engine;

import io.millrace.broker.common.BrokerExecutors;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A thread that runs dispatchers. It starts with its first task, and drops tasks once it is closed.
 */
public final class QueueThread implements Executor, AutoCloseable {

  final QueueLog.Cache cache = new QueueLog.Cache();

  private final ScheduledExecutorService executor;

  /** The tasks of {@link #executeInTurn}. Only the first is in the executor's queue. */
  private final Queue<Runnable> turns = new ArrayDeque<>();

  QueueThread(BrokerExecutors executors) {
    executor = executors.newBackgroundScheduler("queues", 1);
  }

  @Override
  public void execute(Runnable task) {
    executor.execute(task);
  }

  /**
   * Runs a slow task after the earlier slow ones. Other tasks go between any two of them, so an ack
   * waits for one step of one scan, and not for a step of every partition. Call it on this thread.
   */
  void executeInTurn(Runnable task) {
    turns.add(task);
    if (turns.size() == 1) {
      execute(this::takeTurn);
    }
  }

  private void takeTurn() {
    try {
      turns.element().run();
    } finally {
      turns.remove();
      if (!turns.isEmpty()) {
        execute(this::takeTurn);
      }
    }
  }

  Future<?> schedule(long delayMillis, Runnable task) {
    return executor.schedule(task, delayMillis, TimeUnit.MILLISECONDS);
  }

  /** Returns an action that schedules the task, unless it is already waiting to run. */
  Runnable coalesce(Runnable task) {
    AtomicBoolean scheduled = new AtomicBoolean();
    return () -> {
      if (scheduled.compareAndSet(false, true)) {
        execute(
            () -> {
              scheduled.set(false);
              task.run();
            });
      }
    };
  }

  @Override
  public void close() {
    executor.shutdown();
  }
}
