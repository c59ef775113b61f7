package io.millrace.client.internal.metadata;

import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * An operation that the {@link RequestDriver} retries. Subclasses decide where an attempt is sent;
 * this class holds the retry state and the result.
 *
 * <p>The state is confined to the event loop, and the hooks run there until the client closes.
 *
 * @param <T> the type of the result
 */
public abstract class Call<T> {

  final CompletableFuture<T> result = new CompletableFuture<>();
  final Api.Effect effect;
  final Deadline deadline;

  /** The operation's name in error messages. */
  final String description;

  int retries;

  /** Consecutive responses in which the broker reported that it ran out of time. */
  int brokerTimeouts;

  /** True once an attempt has ended without showing whether the broker applied it. */
  boolean maybeApplied;

  volatile @Nullable MillraceException lastError;

  Call(String description, Api.Effect effect, Deadline deadline) {
    this.description = description;
    this.effect = effect;
    this.deadline = deadline;
  }

  /** Starts an attempt, which reports its result to the driver. */
  abstract void attempt(RequestDriver driver);

  /** Decides whether another attempt can succeed and is safe. */
  boolean isRetriable(MillraceException error) {
    return error.retriable() && (effect != Api.Effect.NON_IDEMPOTENT || !maybeApplied);
  }

  /** Returns the error to report when the deadline has passed. */
  MillraceException timeoutError() {
    ErrorCode code = maybeApplied ? ErrorCode.REQUEST_TIMEOUT : ErrorCode.NOT_READY;
    String summary = description + " timed out after " + deadline.timeoutMillis() + " ms";
    String reason = lastError == null ? "" : ": " + lastError().replace(code + ": ", "");
    // The last attempt of a repeated call may have reported the same deadline already.
    return new MillraceException(code, summary + reason.replace(": " + summary, ""));
  }

  /** Returns why the last attempt failed, or an empty string. May be called from any thread. */
  public final String lastError() {
    MillraceException error = lastError;
    return error == null ? "" : error.getMessage();
  }

  /** Called before every attempt. Returning false ends the call with {@link #onAbandoned}. */
  protected boolean isWanted() {
    return true;
  }

  protected void onAbandoned() {
    result.cancel(false);
  }

  protected void onSuccess(T value) {
    result.complete(value);
  }

  /** Called after a permanent error, at the deadline, or when the client closes. */
  protected void onFailure(MillraceException error) {
    result.completeExceptionally(error);
  }
}
