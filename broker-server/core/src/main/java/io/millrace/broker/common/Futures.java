package io.millrace.broker.common;

import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Combines the per-partition results of a request. */
public final class Futures {

  private Futures() {}

  /** Returns the results in list order, once all futures have completed. Fails if any fails. */
  public static <T> CompletableFuture<List<T>> inOrder(List<CompletableFuture<T>> futures) {
    return CompletableFuture.allOf(futures.toArray(CompletableFuture<?>[]::new))
        .thenApply(done -> futures.stream().map(CompletableFuture::join).toList());
  }
}
