package io.millrace.broker.common;

import io.netty.channel.EventLoopGroup;
import io.netty.channel.IoEventLoop;
import io.netty.channel.IoHandlerFactory;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.SingleThreadIoEventLoop;
import io.netty.channel.nio.NioIoHandler;
import io.netty.util.HashedWheelTimer;
import io.netty.util.Timeout;
import io.netty.util.TimerTask;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.RejectedExecutionHandlers;
import io.netty.util.concurrent.ScheduledFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Creates the threads of one broker.
 *
 * <p>Scheduled executors, timers and Netty's event loops normally swallow whatever a task throws.
 * The ones created here log an exception and pass an {@link Error} to the {@link
 * FatalErrorHandler}. All threads are daemons whose names start with {@code <name>-<brokerId>}. The
 * caller owns each executor and shuts it down.
 */
public record BrokerExecutors(int brokerId, FatalErrorHandler fatalErrorHandler) {

  private static final int IDLE_SECONDS = 10;
  private static final int WHEEL_SLOTS = 512;

  /** How long an event loop runs tasks before it polls its sockets. Netty's default is a second. */
  private static final int MAX_TASK_MILLIS = 10;

  /** Returns an unstarted thread. Anything that the task throws is fatal. */
  public Thread newThread(String name, Runnable task) {
    Thread thread = new Thread(task, name + "-" + brokerId);
    thread.setDaemon(true);
    thread.setUncaughtExceptionHandler(fatalErrorHandler);
    return thread;
  }

  /** Returns a pool with an unbounded queue, for blocking work. Idle threads exit. */
  public ExecutorService newPool(String name, int threads) {
    ThreadPoolExecutor pool =
        new ThreadPoolExecutor(
            threads,
            threads,
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            threadFactory(name)) {
          @Override
          public void execute(Runnable task) {
            super.execute(
                () -> {
                  run(task);
                  FatalErrorHandler.reportIfError(failureOf(task));
                });
          }
        };
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  /** Returns a scheduled executor that drops delayed tasks when it is shut down. */
  public ScheduledThreadPoolExecutor newScheduler(String name, int threads) {
    ScheduledThreadPoolExecutor scheduler =
        new ScheduledThreadPoolExecutor(threads, threadFactory(name)) {
          @Override
          protected void afterExecute(Runnable task, @Nullable Throwable thrown) {
            Throwable failure = failureOf(task);
            if (failure != null) {
              FatalErrorHandler.taskFailed(failure);
            }
          }
        };
    scheduler.setRemoveOnCancelPolicy(true);
    scheduler.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
    return scheduler;
  }

  /** Returns a cheap timer for deadlines. A task can run up to one tick late. */
  public HashedWheelTimer newTimer(String name, long tickMillis) {
    return new HashedWheelTimer(
        threadFactory(name), tickMillis, TimeUnit.MILLISECONDS, WHEEL_SLOTS) {
      @Override
      public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
        TimerTask guarded =
            timeout -> {
              try {
                task.run(timeout);
              } catch (Error e) {
                FatalErrorHandler.taskFailed(e);
              }
            };
        return super.newTimeout(guarded, delay, unit);
      }
    };
  }

  /** Returns NIO event loops. Channel handlers must report errors in {@code exceptionCaught}. */
  public EventLoopGroup newEventLoops(String name, int threads) {
    return new MultiThreadIoEventLoopGroup(
        threads, threadFactory(name), NioIoHandler.newFactory()) {
      @Override
      protected IoEventLoop newChild(Executor executor, IoHandlerFactory factory, Object... args) {
        return new SingleThreadIoEventLoop(
            this,
            executor,
            factory,
            Integer.MAX_VALUE,
            RejectedExecutionHandlers.reject(),
            MAX_TASK_MILLIS) {
          @Override
          public void execute(Runnable task) {
            super.execute(() -> BrokerExecutors.run(task));
          }

          @Override
          public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
            return super.schedule(() -> BrokerExecutors.run(task), delay, unit);
          }

          @Override
          public ScheduledFuture<?> scheduleWithFixedDelay(
              Runnable task, long initialDelay, long delay, TimeUnit unit) {
            return super.scheduleWithFixedDelay(
                () -> BrokerExecutors.run(task), initialDelay, delay, unit);
          }
        };
      }
    };
  }

  private ThreadFactory threadFactory(String name) {
    ThreadFactory factory = new DefaultThreadFactory(name + "-" + brokerId, true);
    return task -> {
      Thread thread = factory.newThread(task);
      thread.setUncaughtExceptionHandler(fatalErrorHandler);
      return thread;
    };
  }

  private static void run(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      FatalErrorHandler.taskFailed(e);
    }
  }

  /** Returns the failure that a finished task stored in its future, or null. */
  private static @Nullable Throwable failureOf(Runnable task) {
    if (task instanceof Future<?> future && future.isDone() && !future.isCancelled()) {
      try {
        future.get();
      } catch (ExecutionException e) {
        return e.getCause();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
    return null;
  }
}
