package io.millrace.queue.engine;

import io.millrace.broker.common.BrokerExecutors;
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

  QueueThread(BrokerExecutors executors) {
    executor = executors.newBackgroundScheduler("queues", 1);
  }

  @Override
  public void execute(Runnable task) {
    executor.execute(task);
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
