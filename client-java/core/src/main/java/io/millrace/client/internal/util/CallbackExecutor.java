package io.millrace.client.internal.util;

import static java.util.Objects.requireNonNull;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The single thread that completes the application's futures and calls its listeners, so that a
 * slow callback never stalls network I/O.
 *
 * <p>The producer makes other threads' sends wait while its callbacks are far behind, which bounds
 * the queue. An exception from a callback is logged; an {@link Error} is fatal.
 */
public final class CallbackExecutor implements Executor {

  private static final Logger LOG = LoggerFactory.getLogger(CallbackExecutor.class);

  private final FatalErrorHandler errors;
  private final ThreadPoolExecutor executor;
  private volatile @Nullable Thread thread;
  private volatile @Nullable Runnable running;

  // Used only by warnIfStuck.
  private @Nullable Runnable seenRunning;
  private @Nullable Runnable reported;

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
      executor.execute(
          () -> {
            running = () -> invoke(task); // A new object, even if the same task is queued twice.
            errors.run(running);
            running = null;
          });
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
    CompletableFuture<T> result = newFuture();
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

  /** Returns a future for the application. The caller must complete it on the callback thread. */
  public <T> CompletableFuture<T> newFuture() {
    return new CallbackFuture<>();
  }

  /**
   * Rejects a wait on the only thread that could end it. Dependent stages inherit the check.
   *
   * <pre>
   * callback thread                           network thread
   * complete send A, run its callback:
   *   send B, join()                          B is acknowledged: queue "complete B"
   *   waits for "complete B", which waits for this callback, as do all later results
   * </pre>
   */
  private final class CallbackFuture<T> extends CompletableFuture<T> {
    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
      return new CallbackFuture<>();
    }

    @Override
    public T join() {
      checkMayWait();
      return super.join();
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
      checkMayWait();
      return super.get();
    }

    @Override
    public T get(long timeout, TimeUnit unit)
        throws InterruptedException, ExecutionException, TimeoutException {
      checkMayWait();
      return super.get(timeout, unit);
    }

    private void checkMayWait() {
      if (onCallbackThread() && !isDone()) {
        var error =
            new IllegalStateException(
                "a callback cannot wait for a future of the same client, because its own thread"
                    + " completes that future. The operation continues. Use thenCompose, or run"
                    + " the callback on your own executor, for example with thenApplyAsync");
        // The stage that catches this is often one whose result the application never reads.
        LOG.error("A callback tried to block the client", error);
        throw error;
      }
    }
  }

  /**
   * Logs where the callback thread is if it has been in one task since the previous call. That
   * explains the waits that a future cannot reject, such as one for {@code allOf} or a latch. Each
   * task is reported once. Call it periodically, from one thread.
   *
   * @return whether it logged a warning
   */
  public boolean warnIfStuck() {
    Runnable task = running;
    boolean stuck = task != null && task == seenRunning && task != reported;
    seenRunning = task;
    reported = stuck || task == reported ? task : null;
    if (stuck) {
      var where = new IllegalStateException(requireNonNull(thread).getName() + " is blocked here");
      where.setStackTrace(thread.getStackTrace());
      LOG.warn(
          "A callback has not returned, and no future of this client completes until it does",
          where);
    }
    return stuck;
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
