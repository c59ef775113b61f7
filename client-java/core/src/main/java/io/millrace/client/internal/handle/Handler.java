package io.millrace.client.internal.handle;

import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * Any of the application's handlers, in the one form that the workers call.
 *
 * @param blocks whether the work is done when the call returns
 * @param takesBatches false if each call must get exactly one record
 * @param <R> the record type of a group or of a queue
 */
public record Handler<R>(Async<List<R>> body, boolean blocks, boolean takesBatches) {

  /** Starts the work and returns its stage. */
  public interface Async<T> {
    CompletionStage<?> handle(T input) throws Exception;
  }

  /** Does the work. */
  public interface Blocking<T> {
    void handle(T input) throws Exception;
  }

  public static <R> Handler<R> async(Async<R> handler) {
    return new Handler<>(records -> handler.handle(records.get(0)), false, false);
  }

  public static <R> Handler<R> blocking(Blocking<R> handler) {
    return new Handler<R>(completed(records -> handler.handle(records.get(0))), true, false);
  }

  public static <R> Handler<R> batch(Blocking<List<R>> handler) {
    return new Handler<>(completed(handler), true, true);
  }

  private static <T> Async<T> completed(Blocking<T> handler) {
    return input -> {
      handler.handle(input);
      return HandlerCall.DONE;
    };
  }
}
