package io.millrace.client.metrics;

import static java.util.Objects.requireNonNullElse;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.engine.Measurements;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.producer.SendObserver;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * Lets {@link ClientMetrics} or {@link ClientTracing} see each send and each call of a handler.
 * Wrap a producer with {@link #producer}, and add this object to a subscription's configuration as
 * an observer. Results and exceptions pass through unchanged. Thread-safe.
 */
public abstract class Instrumentation implements SendObserver {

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

  @Override
  public final <K, V> CompletableFuture<RecordMetadata> observeSend(
      ProducerRecord<K, V> record,
      Function<ProducerRecord<K, V>, CompletableFuture<RecordMetadata>> send) {
    Send<K, V> begun = beginSend(record);
    return Measurements.measure(begun.measurement(), () -> send.apply(begun.record()));
  }

  /** Returns the topic of a batch, or {@code multiple} if it mixes topics. */
  static String topicOf(List<ConsumerRecord<?, ?>> records) {
    String first = records.get(0).topic();
    return records.stream().allMatch(each -> each.topic().equals(first)) ? first : "multiple";
  }

  /** Returns a view of the producer that reports its sends. Closing it closes the producer. */
  public <K, V> Producer<K, V> producer(Producer<K, V> producer) {
    return new InstrumentedProducer<>(Checks.notNull("producer", producer), this);
  }
}
