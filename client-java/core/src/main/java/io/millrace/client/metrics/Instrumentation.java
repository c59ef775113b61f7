package io.millrace.client.metrics;

import io.millrace.client.consumer.AsyncRecordHandler;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.internal.util.HandlerCall;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.AsyncQueueHandler;
import io.millrace.client.queue.QueueHandler;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Wraps producers and handlers so that {@link ClientMetrics} or {@link ClientTracing} sees each of
 * their calls. To use both, wrap twice. Results and exceptions pass through unchanged. Thread-safe.
 */
public abstract class Instrumentation {

  interface Operation<S, E extends Exception> {
    S start() throws E;
  }

  /**
   * One send or handler call that is being measured.
   *
   * @param enter makes it the thread's current operation, and returns how to undo that
   * @param end receives its failure, or null
   */
  record Measurement(Supplier<Runnable> enter, Consumer<Throwable> end) {

    /** Returns the original stage. A derived one would wrap its exception and not cancel it. */
    <S extends CompletionStage<?>, E extends Exception> S during(Operation<S, E> operation)
        throws E {
      S stage;
      Runnable leave = enter.get();
      try {
        try {
          stage = Checks.notNull("the handler's stage", operation.start());
        } finally {
          leave.run();
        }
      } catch (Exception | Error e) {
        end.accept(e);
        throw e;
      }
      stage.whenComplete((value, failure) -> end.accept(Futures.unwrap(failure)));
      return stage;
    }
  }

  /** The record to send, which may have gained headers, and the measurement of its send. */
  record Send<K, V>(ProducerRecord<K, V> record, Measurement measurement) {}

  Instrumentation() {}

  abstract <K, V> Send<K, V> beginSend(ProducerRecord<K, V> record);

  abstract Measurement beginHandler(ConsumerRecord<?, ?> record);

  /** Returns a view of the producer that reports its sends. Closing it closes the producer. */
  public <K, V> Producer<K, V> producer(Producer<K, V> producer) {
    return new InstrumentedProducer<>(Checks.notNull("producer", producer), this);
  }

  /** Returns a handler that reports each call of the given one. */
  public <K, V> RecordHandler<K, V> handler(RecordHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    AsyncRecordHandler<K, V> blocking =
        record -> {
          handler.handle(record);
          return HandlerCall.DONE;
        };
    return asyncHandler(blocking)::handle;
  }

  /** Returns a queue handler that reports each call of the given one. */
  public <K, V> QueueHandler<K, V> queueHandler(QueueHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    AsyncQueueHandler<K, V> blocking =
        job -> {
          handler.handle(job);
          return HandlerCall.DONE;
        };
    return asyncQueueHandler(blocking)::handle;
  }

  /** Like {@link #handler}. A call lasts until its stage completes. */
  public <K, V> AsyncRecordHandler<K, V> asyncHandler(AsyncRecordHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return record ->
        beginHandler(record).<CompletionStage<?>, Exception>during(() -> handler.handle(record));
  }

  /** Like {@link #queueHandler}. A call lasts until its stage completes. */
  public <K, V> AsyncQueueHandler<K, V> asyncQueueHandler(AsyncQueueHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return job ->
        beginHandler(job.record()).<CompletionStage<?>, Exception>during(() -> handler.handle(job));
  }
}
