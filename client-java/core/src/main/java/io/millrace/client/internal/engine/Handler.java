package io.millrace.client.internal.engine;

import io.millrace.client.consumer.HandlerObserver;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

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
    String noStage = "the handler returned null instead of a stage";
    return new Handler<>(
        records -> Objects.requireNonNull(handler.handle(records.get(0)), noStage), false, false);
  }

  public static <R> Handler<R> blocking(Blocking<R> handler) {
    return new Handler<R>(completed(records -> handler.handle(records.get(0))), true, false);
  }

  public static <R> Handler<R> batch(Blocking<List<R>> handler) {
    return new Handler<>(completed(handler), true, true);
  }

  /** Returns this handler inside the observers, of which the last is the outermost. */
  public Handler<R> observed(
      List<HandlerObserver> observers, Function<List<R>, HandlerObserver.Call> describe) {
    Async<List<R>> outer = body;
    for (HandlerObserver observer : observers) {
      Async<List<R>> inner = outer;
      outer =
          records ->
              Measurements.measure(
                  observer.begin(describe.apply(records)), () -> inner.handle(records));
    }
    return new Handler<>(outer, blocks, takesBatches);
  }

  private static <T> Async<T> completed(Blocking<T> handler) {
    return input -> {
      handler.handle(input);
      return HandlerCall.DONE;
    };
  }
}
