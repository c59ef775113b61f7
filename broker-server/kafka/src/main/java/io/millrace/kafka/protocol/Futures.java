package io.millrace.kafka.protocol;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;

/** Combines futures whose failures are Kafka errors. */
public final class Futures {

  private Futures() {}

  public static <T> void forward(CompletableFuture<T> source, CompletableFuture<T> target) {
    source.thenApply(target::complete).exceptionally(target::completeExceptionally);
  }

  /** Starts each item's action when the previous one is done, and collects the results. */
  public static <T, R> CompletableFuture<List<R>> oneAtATime(
      Collection<T> items, Function<T, CompletableFuture<R>> action) {
    List<R> results = new ArrayList<>();
    CompletableFuture<Void> previous = completedFuture(null);
    for (T item : items) {
      previous = previous.thenCompose(done -> action.apply(item)).thenAccept(results::add);
    }
    return previous.thenApply(done -> results);
  }

  /** Runs an action, and turns a Kafka error into a result, whether it is thrown or comes later. */
  public static <R> CompletableFuture<R> orError(
      Supplier<CompletableFuture<R>> action, Function<ApiError, R> toResult) {
    return completedFuture(action)
        .thenCompose(Supplier::get)
        .exceptionally(failure -> toResult.apply(errorOf(failure)));
  }

  /** Returns the code of a Kafka error, or 0 for null. */
  public static short errorCode(Throwable failure) {
    return failure == null ? Errors.NONE.code() : errorOf(failure).error().code();
  }

  /** Any failure other than a Kafka error is a bug and is rethrown. */
  private static ApiError errorOf(Throwable failure) {
    Throwable cause = Errors.maybeUnwrapException(failure);
    if (cause instanceof ApiException) {
      return ApiErrors.of(cause);
    }
    throw new CompletionException(cause);
  }
}
