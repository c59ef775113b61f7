package io.millrace.client.producer;

import io.millrace.client.consumer.HandlerObserver;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * A {@link HandlerObserver} that also sees what a {@link TransactionalHandler} sends. {@code
 * ClientMetrics} and {@code ClientTracing} implement it.
 */
public interface SendObserver extends HandlerObserver {

  /**
   * Surrounds one send, on the handler's thread. It must call {@code send} once, and may add
   * headers to the record. The future completes without a value when the transaction has committed,
   * and fails if the record is discarded.
   */
  <K, V> CompletableFuture<RecordMetadata> observeSend(
      ProducerRecord<K, V> record,
      Function<ProducerRecord<K, V>, CompletableFuture<RecordMetadata>> send);
}
