package io.millrace.client.producer;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.errors.TransactionAbortedException;
import java.util.Collection;
import java.util.concurrent.CompletableFuture;

/**
 * The operations of one call of {@link TransactionalProducer#transact}. They may be used only by
 * the thread that runs the body, and only until the body returns. Any other use throws {@link
 * IllegalStateException}.
 *
 * <p>If an operation fails, the transaction aborts, even if the body ignores the future or catches
 * the exception.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface Transaction<K, V> {

  /**
   * Adds a record to the transaction. Waits for buffer space as {@link Producer#send} does. There
   * is no need to wait for the future, because the commit does so. An exception from a serde is
   * thrown to the caller.
   *
   * @return a future that completes when the record is stored, which does not mean committed
   * @throws IllegalArgumentException if the topic name, a header or the timestamp is invalid
   */
  CompletableFuture<RecordMetadata> send(ProducerRecord<? super K, V> record);

  /**
   * Acknowledges consumed records if the transaction commits. Use it instead of {@link
   * Consumer#ack}, with the instances that {@link Consumer#poll} returned.
   *
   * <p>The transaction aborts if a record is no longer pending: the consumer has lost its partition
   * or has sought in it, or the record is already acknowledged. See {@link
   * TransactionAbortedException#willRedeliver}.
   *
   * @throws IllegalStateException if the consumer does not use {@link AckMode#MANUAL}, or a record
   *     is part of another producer's unfinished transaction
   * @throws IllegalArgumentException if the consumer does not subscribe to a record's topic
   */
  void ack(Consumer<?, ?> consumer, Collection<? extends ConsumerRecord<?, ?>> records);
}
