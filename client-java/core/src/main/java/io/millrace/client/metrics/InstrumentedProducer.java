package io.millrace.client.metrics;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Measures each send from the call to the completion of its future. */
record InstrumentedProducer<K, V>(Producer<K, V> producer, Instrumentation instrumentation)
    implements Producer<K, V> {

  @Override
  public CompletableFuture<RecordMetadata> send(ProducerRecord<? super K, V> record) {
    return instrumentation.observeSend(record, producer::send);
  }

  @Override
  public CompletableFuture<RecordMetadata> trySend(ProducerRecord<? super K, V> record) {
    return instrumentation.observeSend(record, producer::trySend);
  }

  @Override
  public void flush() {
    producer.flush();
  }

  @Override
  public void close() {
    producer.close();
  }

  @Override
  public void close(Duration timeout) {
    producer.close(timeout);
  }
}
