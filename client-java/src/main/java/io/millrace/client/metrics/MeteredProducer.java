package io.millrace.client.metrics;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Times each send from the call to the completion of its future. */
record MeteredProducer<K, V>(Producer<K, V> producer, ClientMetrics metrics)
    implements Producer<K, V> {

  @Override
  public CompletableFuture<RecordMetadata> send(ProducerRecord<K, V> record) {
    long startNanos = System.nanoTime();
    return time(producer.send(record), record.topic(), startNanos);
  }

  @Override
  public CompletableFuture<RecordMetadata> sendBlocking(
      ProducerRecord<K, V> record, Duration maxBlock) throws InterruptedException {
    long startNanos = System.nanoTime();
    return time(producer.sendBlocking(record, maxBlock), record.topic(), startNanos);
  }

  /** Returns the original future, because a derived one would wrap its exception. */
  private CompletableFuture<RecordMetadata> time(
      CompletableFuture<RecordMetadata> send, String topic, long startNanos) {
    send.whenComplete((ack, failure) -> metrics.record("send", topic, failure, startNanos));
    return send;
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
