package io.millrace.client.metrics;

import static java.util.Objects.requireNonNullElse;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.HandlerInterceptor;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Lets {@link ClientMetrics} or {@link ClientTracing} see each send and each call of a handler.
 * Wrap a producer with {@link #producer}, and add this object to a subscription's configuration as
 * an interceptor. Results and exceptions pass through unchanged. Thread-safe.
 */
public abstract class Instrumentation implements HandlerInterceptor {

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
          stage = operation.start();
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

  /** The group or the queue that a handler works for. The other name is {@code none}. */
  record Owner(String group, String queue) {
    static final String NONE = "none";

    static Owner of(Call call) {
      return new Owner(
          requireNonNullElse(call.group(), NONE), requireNonNullElse(call.queue(), NONE));
    }
  }

  Instrumentation() {}

  abstract <K, V> Send<K, V> beginSend(ProducerRecord<K, V> record);

  abstract Measurement beginHandler(Owner owner, List<ConsumerRecord<?, ?>> records);

  /** Returns the topic of a batch, or {@code multiple} if it mixes topics. */
  static String topicOf(List<ConsumerRecord<?, ?>> records) {
    String first = records.get(0).topic();
    return records.stream().allMatch(each -> each.topic().equals(first)) ? first : "multiple";
  }

  /** Returns a view of the producer that reports its sends. Closing it closes the producer. */
  public <K, V> Producer<K, V> producer(Producer<K, V> producer) {
    return new InstrumentedProducer<>(Checks.notNull("producer", producer), this);
  }

  /** Reports the call, which lasts until its stage completes. A batch is one call. */
  @Override
  public CompletionStage<?> intercept(Call call, Callable<CompletionStage<?>> handler)
      throws Exception {
    return beginHandler(Owner.of(call), call.records()).during(handler::call);
  }
}
