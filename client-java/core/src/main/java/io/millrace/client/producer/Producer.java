package io.millrace.client.producer;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * Sends records to any number of topics. A producer is thread-safe; share one instead of creating
 * one per record.
 *
 * <pre>{@code
 * try (Producer<String, String> producer = client.producer(Serdes.string(), Serdes.string())) {
 *   RecordMetadata ack = producer.send(ProducerRecord.of("orders", "anna", "bread")).join();
 *   System.out.println("Stored in partition " + ack.partition() + " at offset " + ack.offset());
 * }
 * }</pre>
 *
 * <p><b>Ordering.</b> The records that one thread sends to one partition are stored in order and
 * without duplicates, even when they are retried (the idempotent producer of KIP-98). When a topic
 * grows, unsent records are routed again. They keep their order per key and per explicit partition.
 *
 * <p><b>Errors.</b> A failed future holds a {@link io.millrace.common.MillraceException}. Its
 * {@code outcome()} is NOT_DONE if the record was certainly not stored, and UNKNOWN if it may have
 * been. Failed sends are also logged as warnings, at a limited rate and with counts.
 *
 * <p><b>Callbacks.</b> Futures complete on the client's single callback thread. A slow callback
 * delays other callbacks but not network I/O. A callback may call any method of the producer, but
 * cannot wait for another future of the same client: {@code join} and {@code get} then throw {@link
 * IllegalStateException}.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface Producer<K, V> extends AutoCloseable {

  /**
   * Serializes and buffers a record. If the buffer is full, waits up to {@link
   * ProducerConfig.Builder#maxBlock} for space, also in a callback. After that time, the future
   * fails with {@link io.millrace.client.errors.BufferFullException}. Closing the producer or an
   * interrupt ends the wait and fails the future; the interrupt flag stays set. An exception from a
   * serde is thrown to the caller.
   *
   * <p>If no broker is reachable or the topic does not exist yet, the record waits in the buffer.
   *
   * @return a future that completes when a majority of the partition's replicas has the record
   * @throws IllegalArgumentException if the topic name, a header or the timestamp is invalid
   */
  CompletableFuture<RecordMetadata> send(ProducerRecord<? super K, V> record);

  /**
   * Like {@link #send}, but never waits, which suits an event loop. If the buffer is full, the
   * returned future has already failed.
   */
  CompletableFuture<RecordMetadata> trySend(ProducerRecord<? super K, V> record);

  /**
   * Sends buffered records without lingering and waits until all earlier sends have succeeded or
   * failed, which takes at most the delivery timeout. Their futures are then complete, unless the
   * caller is a callback. An interrupt ends the wait and leaves the interrupt flag set.
   */
  void flush();

  /** Flushes and closes the producer. Takes at most the delivery timeout. */
  @Override
  void close();

  /**
   * Rejects new records, flushes for at most {@code timeout}, and fails the remaining sends with
   * {@link io.millrace.client.errors.ClientClosedException}. Closing twice is harmless.
   */
  void close(Duration timeout);
}
