package io.millrace.client.metrics;

import io.millrace.client.consumer.AsyncRecordHandler;
import io.millrace.client.consumer.BatchHandler;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.internal.handle.Handler;
import io.millrace.client.internal.handle.HandlerCall;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.AsyncQueueHandler;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueRecord;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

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
  record Measurement(Supplier<Runnable> enter, Consumer<@Nullable Throwable> end) {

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

    /** Calls a blocking handler. The measurement ends when it returns or throws. */
    <T> void duringCall(Handler.Blocking<T> handler, T input) throws Exception {
      this.<CompletionStage<?>, Exception>during(
          () -> {
            handler.handle(input);
            return HandlerCall.DONE;
          });
    }
  }

  /** The record to send, which may have gained headers, and the measurement of its send. */
  record Send<K, V>(ProducerRecord<K, V> record, Measurement measurement) {}

  /** The group or the queue that a handler works for. The other name is {@code none}. */
  record Owner(String group, String queue) {
    static final String NONE = "none";
    static final Owner UNNAMED = new Owner(NONE, NONE);
  }

  Instrumentation() {}

  abstract <K, V> Send<K, V> beginSend(ProducerRecord<K, V> record);

  abstract Measurement beginHandler(Owner owner, List<ConsumerRecord<?, ?>> records);

  private Measurement beginHandler(ConsumerRecord<?, ?> record) {
    return beginHandler(Owner.UNNAMED, List.of(record));
  }

  static String topicOf(List<ConsumerRecord<?, ?>> records) {
    String first = records.get(0).topic();
    return records.stream().allMatch(each -> each.topic().equals(first)) ? first : "multiple";
  }

  /** Returns a view whose handlers report the name of their group. */
  public Instrumentation forGroup(String group) {
    return ownedBy(new Owner(Checks.notNull("group", group), Owner.NONE));
  }

  /** Returns a view whose handlers report the name of their queue. */
  public Instrumentation forQueue(String queue) {
    return ownedBy(new Owner(Owner.NONE, Checks.notNull("queue", queue)));
  }

  private Instrumentation ownedBy(Owner owner) {
    return new Instrumentation() {
      @Override
      <K, V> Send<K, V> beginSend(ProducerRecord<K, V> record) {
        return Instrumentation.this.beginSend(record);
      }

      @Override
      Measurement beginHandler(Owner unnamed, List<ConsumerRecord<?, ?>> records) {
        return Instrumentation.this.beginHandler(owner, records);
      }
    };
  }

  /** Returns a view of the producer that reports its sends. Closing it closes the producer. */
  public <K, V> Producer<K, V> producer(Producer<K, V> producer) {
    return new InstrumentedProducer<>(Checks.notNull("producer", producer), this);
  }

  /** Returns a handler that reports each call of the given one. */
  public <K, V> RecordHandler<K, V> handler(RecordHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return record -> beginHandler(record).duringCall(handler::handle, record);
  }

  /** Returns a queue handler that reports each call of the given one. */
  public <K, V> QueueHandler<K, V> queueHandler(QueueHandler<K, V> handler) {
    Checks.notNull("handler", handler);
    return job -> beginHandler(job.record()).duringCall(handler::handle, job);
  }

  /**
   * Like {@link #handler}. A batch is one call. If it mixes topics, its topic is {@code multiple}.
   */
  public <K, V> BatchHandler<ConsumerRecord<K, V>> batchHandler(
      BatchHandler<ConsumerRecord<K, V>> handler) {
    return batches(handler, record -> record);
  }

  /** Like {@link #queueHandler}. A batch is one call. */
  public <K, V> BatchHandler<QueueRecord<K, V>> queueBatchHandler(
      BatchHandler<QueueRecord<K, V>> handler) {
    return batches(handler, QueueRecord::record);
  }

  private <R> BatchHandler<R> batches(
      BatchHandler<R> handler, Function<R, ConsumerRecord<?, ?>> recordOf) {
    Checks.notNull("handler", handler);
    return batch ->
        beginHandler(Owner.UNNAMED, batch.stream().map(recordOf).toList())
            .duringCall(handler::handle, batch);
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
