package io.millrace.broker.common;

import io.netty.channel.EventLoopGroup;
import io.netty.util.Timer;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ScheduledExecutorService;

/**
 * Creates the threads of one broker.
 *
 * <p>Scheduled executors, timers and Netty's event loops normally swallow whatever a task throws.
 * The ones created here log an exception and pass an {@link Error} to the {@link
 * FatalErrorHandler}. All threads are daemons whose names start with {@code <name>-<brokerId>}. The
 * caller owns each executor and shuts it down.
 */
public record BrokerExecutors(int brokerId, FatalErrorHandler fatalErrorHandler) {

  /** Creates an unstarted, real daemon thread. Only for work that a simulated broker never does. */
  public Thread newThread(String name, Runnable task) {
    Thread thread = new Thread(task, name + "-" + brokerId);
    thread.setDaemon(true);
    thread.setUncaughtExceptionHandler(fatalErrorHandler);
    return thread;
  }

  /** Returns a pool with an unbounded queue, for blocking work. Idle threads exit. */
  public ExecutorService newPool(String name, int threads) {
    return Platform.current().newPool(name + "-" + brokerId, threads, fatalErrorHandler);
  }

  /** Returns a scheduled executor that drops delayed tasks when it is shut down. */
  public ScheduledExecutorService newScheduler(String name, int threads) {
    return Platform.current()
        .newScheduler(name + "-" + brokerId, threads, false, fatalErrorHandler);
  }

  /**
   * Like {@link #newScheduler}, but the scheduler ignores tasks that arrive during the shutdown.
   */
  public ScheduledExecutorService newBackgroundScheduler(String name, int threads) {
    return Platform.current().newScheduler(name + "-" + brokerId, threads, true, fatalErrorHandler);
  }

  /** Returns a cheap timer for deadlines. A task can run up to one tick late. */
  public Timer newTimer(String name, long tickMillis) {
    return Platform.current().newTimer(name + "-" + brokerId, tickMillis, fatalErrorHandler);
  }

  /** Returns NIO event loops. Channel handlers must report errors in {@code exceptionCaught}. */
  public EventLoopGroup newEventLoops(String name, int threads) {
    return Platform.current().newEventLoops(name + "-" + brokerId, threads, fatalErrorHandler);
  }
}
