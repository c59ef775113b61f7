package io.millrace.kafka.config;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.kafka.protocol.ApiErrors;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.ResponseContext;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;

/** Runs the changes of an admin request. Each item of a request has its own result. */
public final class Changes {

  public static final CompletableFuture<ResponseContext> NOTHING_TO_DO =
      completedFuture(ResponseContext.getDefaultInstance());

  /**
   * The most changes of one request that run at the same time. More would occupy the event loop,
   * and crowd out other changes of the metadata.
   */
  private static final int MAX_CONCURRENT = 400;

  private Changes() {}

  /**
   * Starts a change for each item, and converts the outcomes one at a time in request order.
   *
   * @param key names what an item changes. As in Kafka, items with the same key are all rejected.
   * @param invalid the error for a rejected value
   */
  public static <T, R> CompletableFuture<List<R>> all(
      BrokerServices broker,
      Collection<T> items,
      Function<T, ?> key,
      Errors invalid,
      Function<T, CompletableFuture<ResponseContext>> change,
      BiFunction<T, ApiError, R> toResult) {
    List<R> results = new ArrayList<>();
    CompletableFuture<Void> reported = completedFuture(null);
    CompletableFuture<Void> turn = reported;
    int count = 0;
    for (List<T> same : groupBy(items, key).values()) {
      if (++count % MAX_CONCURRENT == 0) {
        turn = reported.thenRunAsync(() -> {}, broker.readPool());
      }
      T item = same.get(0);
      CompletableFuture<ApiError> outcome =
          same.size() > 1
              ? completedFuture(new ApiError(Errors.INVALID_REQUEST, "The request names it twice"))
              : turn.thenCompose(started -> attempt(() -> change.apply(item), invalid));
      reported =
          reported.thenAcceptBoth(
              outcome, (earlier, error) -> results.add(toResult.apply(item, error)));
    }
    return reported.thenApply(done -> results);
  }

  /** Keeps the order of the items. */
  public static <T, K> Map<K, List<T>> groupBy(Collection<T> items, Function<T, K> key) {
    return items.stream()
        .collect(Collectors.groupingBy(key, LinkedHashMap::new, Collectors.toList()));
  }

  /** Runs a change, and turns any rejection into Kafka's error. */
  public static CompletableFuture<ApiError> attempt(
      Supplier<CompletableFuture<ResponseContext>> change, Errors invalid) {
    return completedFuture(change)
        .thenCompose(Supplier::get)
        .thenApply(ResponseContext::getError)
        .thenApply(error -> toError(ErrorCode.of(error.getCode()), error.getText(), invalid))
        .exceptionally(failure -> toError(requireNonNull(failure.getCause()), invalid));
  }

  private static ApiError toError(Throwable failure, Errors invalid) {
    if (failure instanceof MillraceException e) {
      return toError(e.code(), e.text(), invalid);
    } else if (failure instanceof ApiException) {
      return ApiErrors.of(failure);
    }
    throw new CompletionException(failure);
  }

  /**
   * As in Kafka, a change has succeeded once it is committed, even if new partitions have no leader
   * yet. After a timeout the client would retry, and be told that the partitions already exist.
   */
  private static ApiError toError(ErrorCode code, String message, Errors invalid) {
    return code == ErrorCode.NONE || code == ErrorCode.IN_PROGRESS
        ? ApiError.NONE
        : ApiErrors.of(KafkaErrors.ofAdmin(code, invalid), message);
  }

  /** A timeout of 0 or less selects the default. */
  public static RequestContext context(int timeoutMillis) {
    return RequestContext.newBuilder().setDeadlineMillis(Math.max(0, timeoutMillis)).build();
  }

  /** Commits a command, and waits until this broker has applied it, so that a read sees it. */
  public static CompletableFuture<ResponseContext> submit(
      BrokerServices broker, MetadataCommand command, int timeoutMillis) {
    long millis = Deadlines.millisFor(context(timeoutMillis));
    return broker
        .metadata()
        .submit(command, millis)
        .thenCompose(
            result ->
                whenApplied(broker, MetadataResults.toContext(result).build(), timeoutMillis));
  }

  /** Returns the result of a change once this broker has applied it. */
  static CompletableFuture<ResponseContext> whenApplied(
      BrokerServices broker, ResponseContext result, int timeoutMillis) {
    return broker
        .metadata()
        .awaitIndex(result.getMetadataIndex(), Deadlines.millisFor(context(timeoutMillis)))
        .thenApply(applied -> result);
  }

  /** Starts a second change if the first succeeds. */
  public static CompletableFuture<ResponseContext> andThen(
      CompletableFuture<ResponseContext> first,
      Supplier<CompletableFuture<ResponseContext>> second) {
    return first.thenCompose(result -> result.getError().getCode() == 0 ? second.get() : first);
  }
}
