package io.millrace.client.internal.util;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The single thread that completes the application's futures and calls its listeners, so that a
 * slow callback never stalls network I/O.
 *
 * <p>The producer releases a record's memory only after its future completes, which bounds the
 * queue. An exception from a callback is logged; an {@link Error} is fatal.
 */
public final class CallbackExecutor implements Executor {

  private static final Logger LOG = LoggerFactory.getLogger(CallbackExecutor.class);

  private final FatalErrorHandler errors;
  private final ThreadPoolExecutor executor;
  private volatile Thread thread;

  public CallbackExecutor(String clientId, FatalErrorHandler errors) {
    this.errors = errors;
    ThreadFactory factory =
        task -> {
          thread = new Thread(task, "millrace-callback-" + clientId);
          thread.setDaemon(true);
          return thread;
        };
    executor =
        new ThreadPoolExecutor(1, 1, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), factory);
    // This thread closes the client after a fatal error, when starting one may no longer work.
    executor.prestartCoreThread();
  }

  /** Runs tasks in order. After close they run on the calling thread, so no future is left open. */
  @Override
  public void execute(Runnable task) {
    try {
      executor.execute(() -> errors.run(() -> invoke(task)));
    } catch (RejectedExecutionException e) {
      invoke(task);
    }
  }

  private static void invoke(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException e) {
      LOG.error("An application callback threw an exception", e);
    }
  }

  /** Returns a copy of the future that completes on the callback thread. */
  public <T> CompletableFuture<T> deliver(CompletableFuture<T> future) {
    CompletableFuture<T> result = new CompletableFuture<>();
    future.whenCompleteAsync(
        (value, failure) -> {
          if (failure == null) {
            result.complete(value);
          } else {
            result.completeExceptionally(Futures.unwrap(failure));
          }
        },
        this);
    return result;
  }

  public boolean onCallbackThread() {
    return Thread.currentThread() == thread;
  }

  /** Lets queued tasks run and, unless called from one of them, waits for the thread to exit. */
  public void close(long timeoutMillis) {
    executor.shutdown();
    if (onCallbackThread()) {
      return;
    }
    try {
      TimeUnit.MILLISECONDS.timedJoin(thread, timeoutMillis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
