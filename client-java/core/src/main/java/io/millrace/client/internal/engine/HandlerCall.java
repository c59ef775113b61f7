package io.millrace.client.internal.engine;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Futures;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * One call of a handler with a record or a batch. It lasts until the stage that the handler
 * returned has completed. A blocking handler is one that returns {@link #DONE}.
 *
 * <pre>
 * state       where the call is          what cancel does
 * waiting     in the executor's queue    ends the call; the handler never runs
 * running     in the handler             interrupts that thread, then cancels the stage
 * pending     in the returned stage      cancels the stage
 * </pre>
 *
 * <p>A {@code FutureTask} would not do, because it is done as soon as it is cancelled. The next
 * record with the same key could then start while the handler is still running. Thread-safe.
 */
public final class HandlerCall {

  public static final CompletionStage<?> DONE = CompletableFuture.completedFuture(null);

  private static final Backoff REJECTION_BACKOFF = new Backoff(1, 100);

  /** A pool with one thread per call rejects a task briefly while its thread becomes idle. */
  private static final int REJECTIONS_BEFORE_WARNING = 10;

  private final Callable<CompletionStage<?>> handler;
  private final CompletableFuture<Throwable> result = new CompletableFuture<>();

  @GuardedBy("this")
  private boolean started;

  @GuardedBy("this")
  private boolean cancelled;

  @GuardedBy("this")
  private @Nullable Thread thread;

  @GuardedBy("this")
  private @Nullable CompletableFuture<?> stage;

  public HandlerCall(Callable<CompletionStage<?>> handler) {
    this.handler = handler;
  }

  /** Completes normally when the call has ended, with its failure or with null. */
  public CompletableFuture<Throwable> result() {
    return result;
  }

  /**
   * Passes the call to an executor, and blocks for as long as that rejects it. Failing the call
   * instead would send good records to the dead-letter topic whenever a shared pool is full.
   *
   * @throws RejectedExecutionException if the executor has been shut down. Waiting would keep the
   *     record from other consumers, and nothing would report it.
   */
  public void start(Executor executor, BiConsumer<String, Throwable> warn) {
    for (int rejections = 0; !result.isDone(); rejections++) {
      try {
        executor.execute(this::run);
        return;
      } catch (RuntimeException e) {
        if (executor instanceof ExecutorService service && service.isShutdown()) {
          throw new RejectedExecutionException(
              "the handler's executor has been shut down; close the subscription first", e);
        }
        if (rejections >= REJECTIONS_BEFORE_WARNING) {
          warn.accept("the executor rejects the handler; will retry", e);
        }
        LockSupport.parkNanos(REJECTION_BACKOFF.nanos(rejections));
      } catch (Error e) {
        result.complete(e);
      }
    }
  }

  private void run() {
    synchronized (this) {
      if (cancelled) {
        return;
      }
      started = true;
      thread = Thread.currentThread();
    }
    CompletableFuture<?> returned;
    try {
      returned = handler.call().toCompletableFuture();
    } catch (Throwable e) {
      leaveThread(null);
      result.complete(e); // The subscription stops if this is an Error.
      return;
    }
    if (leaveThread(returned)) {
      returned.cancel(true);
    }
    returned.whenComplete((value, failure) -> result.complete(Futures.unwrap(failure)));
  }

  /** Returns whether the call was cancelled while the handler ran. */
  private synchronized boolean leaveThread(@Nullable CompletableFuture<?> returned) {
    thread = null;
    stage = returned;
    if (cancelled) {
      Thread.interrupted(); // The interrupt must not reach the executor's next task.
    }
    return cancelled;
  }

  /** Returns whether the caller is this call's handler. */
  public synchronized boolean isOnCurrentThread() {
    return thread == Thread.currentThread();
  }

  /** Asks the call to end. This may run the application's callbacks, so hold no lock. */
  public void cancel() {
    boolean waiting;
    CompletableFuture<?> pending;
    synchronized (this) {
      cancelled = true;
      waiting = !started;
      pending = stage;
      if (thread != null) {
        thread.interrupt();
      }
    }
    if (waiting) {
      result.complete(new CancellationException("cancelled before the handler started"));
    } else if (pending != null) {
      pending.cancel(true);
    }
  }
}
