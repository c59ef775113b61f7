package io.millrace.broker.common;

import com.sun.management.UnixOperatingSystemMXBean;
import io.netty.channel.Channel;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.IoEventLoop;
import io.netty.channel.IoHandlerFactory;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.ServerChannel;
import io.netty.channel.SingleThreadIoEventLoop;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.util.HashedWheelTimer;
import io.netty.util.Timeout;
import io.netty.util.TimerTask;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.RejectedExecutionHandlers;
import io.netty.util.concurrent.ScheduledFuture;
import java.lang.management.ManagementFactory;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** The real machine. Its executors report what their tasks throw, instead of swallowing it. */
final class SystemPlatform implements Platform {

  static final Platform INSTANCE = new SystemPlatform();

  private static final int IDLE_SECONDS = 10;
  private static final int WHEEL_SLOTS = 512;

  /** How long an event loop runs tasks before it polls its sockets. Netty's default is a second. */
  private static final int MAX_TASK_MILLIS = 10;

  private SystemPlatform() {}

  @Override
  public long nanoTime() {
    return System.nanoTime();
  }

  @Override
  public long wallMillis() {
    return System.currentTimeMillis();
  }

  @Override
  public RandomGenerator random() {
    return ThreadLocalRandom.current();
  }

  @Override
  public UUID randomUuid() {
    return UUID.randomUUID();
  }

  @Override
  public int processors() {
    return Runtime.getRuntime().availableProcessors();
  }

  @Override
  public long maxFileDescriptors() {
    long max =
        ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean unix
            ? unix.getMaxFileDescriptorCount()
            : -1;
    return max > 0 ? max : Long.MAX_VALUE;
  }

  @Override
  public long maxHeapBytes() {
    return Runtime.getRuntime().maxMemory();
  }

  @Override
  public ExecutorService newPool(String name, int threads, FatalErrorHandler handler) {
    ThreadPoolExecutor pool =
        new ThreadPoolExecutor(
            threads,
            threads,
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            threadFactory(name, handler)) {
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

  @Override
  public ScheduledThreadPoolExecutor newScheduler(
      String name, int threads, boolean lenient, FatalErrorHandler handler) {
    ScheduledThreadPoolExecutor scheduler =
        new ScheduledThreadPoolExecutor(threads, threadFactory(name, handler)) {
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
    if (lenient) {
      scheduler.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardPolicy());
    }
    return scheduler;
  }

  @Override
  public HashedWheelTimer newTimer(String name, long tickMillis, FatalErrorHandler handler) {
    return new HashedWheelTimer(
        threadFactory(name, handler), tickMillis, TimeUnit.MILLISECONDS, WHEEL_SLOTS) {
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

  @Override
  public EventLoopGroup newEventLoops(String name, int threads, FatalErrorHandler handler) {
    return new MultiThreadIoEventLoopGroup(
        threads, threadFactory(name, handler), NioIoHandler.newFactory()) {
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
            super.execute(() -> SystemPlatform.run(task));
          }

          @Override
          public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
            return super.schedule(() -> SystemPlatform.run(task), delay, unit);
          }

          @Override
          public ScheduledFuture<?> scheduleWithFixedDelay(
              Runnable task, long initialDelay, long delay, TimeUnit unit) {
            return super.scheduleWithFixedDelay(
                () -> SystemPlatform.run(task), initialDelay, delay, unit);
          }
        };
      }
    };
  }

  @Override
  public Channel newSocket() {
    return new NioSocketChannel();
  }

  @Override
  public ServerChannel newServerSocket() {
    return new NioServerSocketChannel();
  }

  @Override
  public void sleep(long nanos) throws InterruptedException {
    TimeUnit.NANOSECONDS.sleep(nanos);
  }

  @Override
  public <T> T get(Future<T> future) throws InterruptedException, ExecutionException {
    return future.get();
  }

  @Override
  public <T> T get(Future<T> future, long nanos)
      throws InterruptedException, ExecutionException, TimeoutException {
    return future.get(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public <T> T join(CompletableFuture<T> future) {
    return future.join();
  }

  @Override
  public boolean awaitUninterruptibly(io.netty.util.concurrent.Future<?> future, long nanos) {
    return future.awaitUninterruptibly(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void acquireUninterruptibly(Semaphore semaphore) {
    semaphore.acquireUninterruptibly();
  }

  @Override
  public boolean tryAcquire(Semaphore semaphore, long nanos) throws InterruptedException {
    return semaphore.tryAcquire(nanos, TimeUnit.NANOSECONDS);
  }

  @Override
  public void lock(Lock lock) {
    lock.lock();
  }

  @Override
  public boolean tryLock(Lock lock, long nanos) throws InterruptedException {
    return lock.tryLock(nanos, TimeUnit.NANOSECONDS);
  }

  private static ThreadFactory threadFactory(String name, FatalErrorHandler handler) {
    ThreadFactory factory = new DefaultThreadFactory(name, true);
    return task -> {
      Thread thread = factory.newThread(task);
      thread.setUncaughtExceptionHandler(handler);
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
