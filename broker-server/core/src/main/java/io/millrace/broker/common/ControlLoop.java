package io.millrace.broker.common;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A thread that runs a task repeatedly: at start, after {@link #wake}, and after the delay that the
 * previous run returned. Wake-ups during a run are merged into one further run.
 *
 * <p>If the task throws an exception, it is logged and the task runs again a second later. An
 * {@link Error} is fatal. Thread-safe.
 */
public final class ControlLoop implements AutoCloseable {

  /** One iteration of the loop. */
  @FunctionalInterface
  public interface Task {
    /** Does the work and returns the maximum delay until the next run, in milliseconds. */
    long run() throws InterruptedException;
  }

  private static final Logger LOG = LoggerFactory.getLogger(ControlLoop.class);

  private static final long RETRY_DELAY_MILLIS = 1000;
  private static final long CLOSE_TIMEOUT_MILLIS = 10_000;

  private final Task task;
  private final String name;
  private final ExecutorService thread;
  private final Semaphore wakeUps = new Semaphore(0);
  private volatile boolean closed;

  public ControlLoop(BrokerExecutors executors, String name, Task task) {
    this.task = task;
    this.name = name;
    this.thread = executors.newPool(name, 1);
  }

  public void start() {
    thread.execute(this::run);
  }

  /** Requests a run as soon as possible. Never blocks. */
  public void wake() {
    if (wakeUps.availablePermits() == 0) {
      wakeUps.release();
    }
  }

  private void run() {
    try {
      while (!closed) {
        if (Platform.current().tryAcquire(wakeUps, TimeUnit.MILLISECONDS.toNanos(runOnce()))) {
          wakeUps.drainPermits();
        }
      }
    } catch (InterruptedException e) {
      LOG.debug("Thread {} was interrupted", name);
    }
  }

  private long runOnce() throws InterruptedException {
    try {
      return task.run();
    } catch (RuntimeException e) {
      FatalErrorHandler.taskFailed(e);
      return RETRY_DELAY_MILLIS;
    }
  }

  /**
   * Like {@link #close}, but interrupts the current run. Do not use this for tasks that access
   * files, because an interrupt closes a {@code FileChannel}.
   */
  public void closeNow() {
    closed = true;
    thread.shutdownNow();
    close();
  }

  /** Stops the loop and waits up to ten seconds for the current run to finish. */
  @Override
  public void close() {
    closed = true;
    wakeUps.release();
    thread.shutdown();
    try {
      thread.awaitTermination(CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    if (!thread.isTerminated()) {
      LOG.warn("Thread {} did not stop within {} ms", name, CLOSE_TIMEOUT_MILLIS);
    }
  }
}
