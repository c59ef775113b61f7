package io.millrace.kafka.group;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;

/** Combines futures whose failures are Kafka errors. */
final class Futures {

  private Futures() {}

  static <T> void forward(CompletableFuture<T> source, CompletableFuture<T> target) {
    source.thenApply(target::complete).exceptionally(target::completeExceptionally);
  }

  static <T> CompletableFuture<List<T>> all(Collection<CompletableFuture<T>> futures) {
    return CompletableFuture.allOf(futures.toArray(CompletableFuture<?>[]::new))
        .thenApply(done -> futures.stream().map(CompletableFuture::join).toList());
  }

  static <K, V> CompletableFuture<Map<K, V>> all(Map<K, CompletableFuture<V>> futures) {
    return all(futures.values())
        .thenApply(
            done ->
                futures.keySet().stream()
                    .collect(Collectors.toMap(key -> key, key -> futures.get(key).join())));
  }

  /**
   * Returns the code of a Kafka error, or 0 for null. Any other failure is a bug and is rethrown.
   */
  static short errorCode(Throwable failure) {
    if (failure == null) {
      return Errors.NONE.code();
    }
    Throwable cause = Errors.maybeUnwrapException(failure);
    if (cause instanceof ApiException) {
      return Errors.forException(cause).code();
    }
    throw new CompletionException(cause);
  }
}
