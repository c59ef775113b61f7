package io.millrace.broker.common;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Combines the per-partition results of a request. */
public final class Futures {

  private Futures() {}

  /** Returns the results in list order, once all futures have completed. Fails if any fails. */
  public static <T> CompletableFuture<List<T>> inOrder(List<CompletableFuture<T>> futures) {
    return CompletableFuture.allOf(futures.toArray(CompletableFuture<?>[]::new))
        .thenApply(done -> futures.stream().map(CompletableFuture::join).toList());
  }

  /** Like {@link #inOrder}, for the values of a map. */
  public static <K, T> CompletableFuture<Map<K, T>> byKey(Map<K, CompletableFuture<T>> futures) {
    return inOrder(List.copyOf(futures.values()))
        .thenApply(
            done -> {
              Map<K, T> results = new LinkedHashMap<>();
              futures.forEach((key, future) -> results.put(key, future.join()));
              return results;
            });
  }
}
