package io.millrace.broker.common;

import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A {@link Scheduler} with its own thread. Tasks that are scheduled after closing never run. */
public final class ThreadScheduler implements Scheduler, AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(ThreadScheduler.class);
  private static final Scheduled NEVER = () -> {};

  private final ScheduledExecutorService executor;

  public ThreadScheduler(BrokerExecutors executors, String name) {
    executor = executors.newScheduler(name, 1);
  }

  @Override
  public long nowMillis() {
    return TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime());
  }

  @Override
  public Scheduled schedule(long delayMillis, Runnable task) {
    try {
      Future<?> future = executor.schedule(task, Math.max(0, delayMillis), TimeUnit.MILLISECONDS);
      return () -> future.cancel(false);
    } catch (RejectedExecutionException e) {
      LOG.debug("Ignoring a task that was scheduled after shutdown");
      return NEVER;
    }
  }

  @Override
  public void close() {
    executor.shutdownNow();
  }
}
