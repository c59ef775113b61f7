package io.millrace.simulation.platform;

import io.millrace.broker.common.FatalErrorHandler;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelPromise;
import io.netty.channel.DefaultChannelPromise;
import io.netty.channel.EventLoop;
import io.netty.channel.EventLoopGroup;
import io.netty.util.concurrent.AbstractEventExecutor;
import io.netty.util.concurrent.DefaultPromise;
import io.netty.util.concurrent.Future;
import io.netty.util.concurrent.ScheduledFuture;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.Delayed;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * A thread pool, a scheduler or a Netty event loop. With one thread, its tasks keep their order.
 * With more, they may overtake each other. It ignores tasks after its shutdown.
 */
class SimulatedExecutor extends AbstractEventExecutor implements EventLoop {

  private final SimulatedProcess process;
  private final int threads;
  private final Queue<Runnable> queued = new ArrayDeque<>();
  private final DefaultPromise<Void> termination = new DefaultPromise<>(this);
  private int busy;
  private boolean shutDown;

  /** Whether the waits of its tasks throw {@link InterruptedException}. */
  boolean interrupted;

  SimulatedExecutor(SimulatedProcess process, int threads) {
    this.process = process;
    this.threads = threads;
  }

  @Override
  public void execute(Runnable task) {
    if (!shutDown) {
      queued.add(task);
      startNext();
    }
  }

  private void startNext() {
    if (busy < threads && !queued.isEmpty()) {
      busy++;
      Runnable task = queued.remove();
      process.start(() -> run(task));
    } else if (shutDown && busy == 0) {
      termination.trySuccess(null);
    }
  }

  private void run(Runnable task) {
    process.events.running().executor = this;
    try {
      task.run();
    } catch (RuntimeException e) {
      FatalErrorHandler.taskFailed(e);
    }
    busy--;
    startNext();
  }

  @Override
  public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
    return schedule(Executors.callable(task), delay, unit);
  }

  @Override
  public <V> ScheduledFuture<V> schedule(Callable<V> task, long delay, TimeUnit unit) {
    var timed = new TimedTask<>(task, 0);
    timed.runAfter(unit.toNanos(delay));
    return timed;
  }

  @Override
  public ScheduledFuture<?> scheduleWithFixedDelay(
      Runnable task, long initialDelay, long delay, TimeUnit unit) {
    var timed = new TimedTask<>(Executors.callable(task), unit.toNanos(delay));
    timed.runAfter(unit.toNanos(initialDelay));
    return timed;
  }

  /** A scheduled task. It repeats unless its period is 0. */
  private final class TimedTask<V> extends DefaultPromise<V> implements ScheduledFuture<V> {
    private final Callable<V> task;
    private final long periodNanos;
    private long due;

    TimedTask(Callable<V> task, long periodNanos) {
      super(SimulatedExecutor.this);
      this.task = task;
      this.periodNanos = periodNanos;
    }

    void runAfter(long nanos) {
      due = process.events.now() + nanos;
      process.events.after(
          nanos,
          null,
          () -> {
            if (!isCancelled() && process.isAlive()) {
              execute(this::runNow);
            }
          });
    }

    private void runNow() {
      try {
        if (periodNanos == 0 && setUncancellable()) {
          setSuccess(task.call());
        } else if (!isCancelled()) {
          task.call();
          runAfter(periodNanos);
        }
      } catch (Exception e) {
        FatalErrorHandler.taskFailed(e);
      }
    }

    @Override
    public long getDelay(TimeUnit unit) {
      return unit.convert(due - process.events.now(), TimeUnit.NANOSECONDS);
    }

    @Override
    public int compareTo(Delayed other) {
      return Long.compare(getDelay(TimeUnit.NANOSECONDS), other.getDelay(TimeUnit.NANOSECONDS));
    }
  }

  // Shutdown

  @SuppressWarnings("deprecation") // Only for an event loop.
  @Override
  public void shutdown() {
    shutDown = true;
    startNext();
  }

  @SuppressWarnings("deprecation")
  @Override
  public List<Runnable> shutdownNow() {
    queued.clear();
    interrupted = true;
    shutdown();
    return List.of();
  }

  @Override
  public Future<?> shutdownGracefully(long quietPeriod, long timeout, TimeUnit unit) {
    shutdown();
    return termination;
  }

  @Override
  public Future<?> terminationFuture() {
    return termination;
  }

  @Override
  public boolean awaitTermination(long timeout, TimeUnit unit) {
    return process.waitUntil(this::isTerminated, unit.toNanos(timeout));
  }

  @Override
  public boolean isShuttingDown() {
    return shutDown;
  }

  @Override
  public boolean isShutdown() {
    return shutDown;
  }

  @Override
  public boolean isTerminated() {
    return termination.isDone();
  }

  // An event loop, which is also its own group

  @Override
  public boolean inEventLoop(Thread thread) {
    return thread instanceof EventQueue.Carrier carrier && carrier.executor == this;
  }

  @Override
  public EventLoopGroup parent() {
    return this;
  }

  @Override
  public EventLoop next() {
    return this;
  }

  @Override
  public ChannelFuture register(Channel channel) {
    return register(new DefaultChannelPromise(channel, this));
  }

  @Override
  public ChannelFuture register(ChannelPromise promise) {
    promise.channel().unsafe().register(this, promise);
    return promise;
  }

  @Deprecated
  @Override
  public ChannelFuture register(Channel channel, ChannelPromise promise) {
    return register(promise);
  }
}
