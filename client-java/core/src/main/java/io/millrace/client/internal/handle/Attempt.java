package io.millrace.client.internal.handle;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.util.HandlerCall;
import io.millrace.client.internal.util.RateLimitedLog;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Takes one record, or a batch, from its bytes to an outcome. A subclass connects it to a group or
 * a queue.
 *
 * <p>A failure counts against a record only if that record ran alone. A failed batch is split in
 * halves, which run in order. Here, a2 is bad:
 *
 * <pre>
 * a1 a2 b1 a3    fails
 * a1 a2          fails
 * a1             succeeds
 *    a2          fails alone, and is retried or given up
 *       b1       succeeds; a3 is left out, because it must wait for a2
 * </pre>
 *
 * <p>The methods run the application's code, so they are called without a lock.
 *
 * @param <T> how the group or the queue tracks a record
 * @param <R> the record that the handler gets
 */
public abstract class Attempt<T, R> {

  /** Start this, and pass its result to {@link #finish}. */
  public final HandlerCall call = new HandlerCall(this::run);

  public final List<T> records;

  private final Handler<R> handler;
  private final Function<Throwable, @Nullable FailureKind> classifier;
  private final RateLimitedLog log;

  /** The records to which the result of the call applies. Empty after a split. */
  private List<T> called = List.of();

  /** Once a part has been skipped, the later ones must not overtake it. */
  private boolean stopped;

  protected Attempt(
      List<T> records,
      Handler<R> handler,
      Function<Throwable, @Nullable FailureKind> classifier,
      RateLimitedLog log) {
    this.records = records;
    this.handler = handler;
    this.classifier = classifier;
    this.log = log;
  }

  /** Returns those of the records that the handler may get now. */
  protected abstract List<T> runnable(List<T> part);

  /** Returns false during a {@link Slowdown}, a pause or a close. */
  protected abstract boolean maySplit();

  /** Returns null if the application has acknowledged the record in a call that then failed. */
  protected abstract @Nullable R decode(T record) throws IOException;

  protected abstract void succeeded(List<T> part);

  protected abstract void failed(T record, Failure failure);

  private CompletionStage<?> run() throws Exception {
    called = runnable(records);
    try {
      return callHandler(called);
    } catch (Exception | StackOverflowError e) {
      if (called.size() == 1) {
        throw e;
      }
      log.warn("failed to process a batch of " + called.size() + " records; splitting it", e);
    }
    List<T> batch = called;
    called = List.of();
    split(batch);
    return HandlerCall.DONE;
  }

  private CompletionStage<?> callHandler(List<T> part) throws Exception {
    List<R> decoded = new ArrayList<>(part.size());
    for (T record : part) {
      decoded.add(decode(record));
    }
    decoded.removeIf(Objects::isNull);
    return decoded.isEmpty() ? HandlerCall.DONE : handler.body().handle(decoded);
  }

  private void split(List<T> batch) {
    int middle = batch.size() / 2;
    runPart(batch.subList(0, middle));
    runPart(batch.subList(middle, batch.size()));
  }

  /** Only a blocking handler gets batches, so the outcome is known when the call returns. */
  private void runPart(List<T> half) {
    Thread.interrupted(); // A flag that the failed call has left set must not fail this one.
    stopped |= !maySplit();
    List<T> part = stopped ? List.of() : runnable(half);
    try {
      callHandler(part);
    } catch (Exception | StackOverflowError e) {
      if (part.size() == 1) {
        settle(part, e);
      } else {
        split(part);
      }
      return;
    }
    settle(part, null);
  }

  /**
   * Applies the result of the call. The caller then gives back the records that have no outcome.
   *
   * @param thrown null for a success
   * @throws Error if that is the result, and it {@linkplain Failure#isFatal is fatal}
   */
  public final void finish(Throwable thrown) {
    if (Failure.isFatal(thrown)) {
      throw (Error) thrown;
    }
    if (called.isEmpty() && thrown != null && !(thrown instanceof CancellationException)) {
      throw new IllegalStateException("failed to apply the outcome of a split batch", thrown);
    }
    settle(called, thrown);
  }

  private void settle(List<T> part, @Nullable Throwable thrown) {
    if (part.isEmpty()) {
      return;
    }
    if (thrown == null) {
      succeeded(part);
    } else {
      failed(part.get(0), Failure.classify(thrown, classifier));
    }
  }
}
