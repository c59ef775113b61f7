package io.millrace.client.internal.util;

import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The one thread on which futures of the application complete, so that a slow callback never stalls
 * the network.
 *
 * <p>Owns: the thread, from the constructor to close: one that had to be started for a task might
 * find no free native thread, and the task would be lost. The queue is bounded by what may be
 * undecided: the producer gives memory back only after its futures are complete.
 *
 * <p>Errors: what a task throws is logged, and the thread goes on.
 */
public final class CallbackExecutor {

  private static final Logger LOG = LoggerFactory.getLogger(CallbackExecutor.class);

  private final ThreadPoolExecutor executor;
  private volatile Thread thread;

  public CallbackExecutor(String clientId) {
    executor =
        new ThreadPoolExecutor(
            1,
            1,
            0,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            task -> {
              Thread created = new Thread(task, "millrace-callback-" + clientId);
              created.setDaemon(true);
              thread = created;
              return created;
            });
    executor.prestartCoreThread();
  }

  /** In order of the calls. After close it runs on the caller's thread: nothing may stay open. */
  public void execute(Runnable task) {
    try {
      executor.execute(() -> run(task));
    } catch (RejectedExecutionException e) {
      task.run();
    }
  }

  private static void run(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      LOG.error("a callback failed", e);
    }
  }

  public boolean onCallbackThread() {
    return Thread.currentThread() == thread;
  }

  /** Lets what is queued run, and waits for it unless this is the callback thread itself. */
  public void close(long timeoutMillis) {
    executor.shutdown();
    if (onCallbackThread()) {
      return;
    }
    try {
      executor.awaitTermination(timeoutMillis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
