package io.millrace.client.internal.util;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/** Helpers for {@link CompletableFuture}. */
public final class Futures {

  private Futures() {}

  /** Removes the {@link CompletionException} that dependent stages wrap around a failure. */
  public static Throwable unwrap(Throwable failure) {
    return failure instanceof CompletionException && failure.getCause() != null
        ? failure.getCause()
        : failure;
  }

  /** Returns the error code of a failure, or NONE if it is not a {@link MillraceException}. */
  public static ErrorCode codeOf(Throwable failure) {
    return unwrap(failure) instanceof MillraceException e ? e.code() : ErrorCode.NONE;
  }

  /**
   * Blocks until the future completes, and throws its exception unwrapped. An interrupt leaves the
   * interrupt flag set, and throws with the code INTERRUPTED.
   */
  public static <T> T await(CompletableFuture<T> future) {
    return await(future, "interrupted while waiting for a broker");
  }

  /** Like {@link #await(CompletableFuture)}, with the message for an interrupt. */
  public static <T> T await(CompletableFuture<T> future, String ifInterrupted) {
    try {
      return future.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof RuntimeException cause ? cause : new IllegalStateException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new MillraceException(ErrorCode.INTERRUPTED, ifInterrupted);
    }
  }

  /** Waits for all futures. Fails if any of them fails. */
  public static <K, V> CompletableFuture<Map<K, V>> all(Map<K, CompletableFuture<V>> futures) {
    return CompletableFuture.allOf(futures.values().toArray(CompletableFuture<?>[]::new))
        .thenApply(
            done -> {
              Map<K, V> values = new LinkedHashMap<>();
              futures.forEach((key, future) -> values.put(key, future.join()));
              return values;
            });
  }
}
