package io.millrace.client.consumer;

import io.millrace.client.errors.PartitionException;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;

/**
 * A consumer group member that the application polls. To have a handler called on worker threads
 * instead, use a {@link Subscription}.
 *
 * <pre>{@code
 * ConsumerConfig config = ConsumerConfig.builder("billing", "orders").build();
 * try (Consumer<String, String> consumer =
 *     client.consumer(config, Serdes.string(), Serdes.string())) {
 *   while (running) {
 *     for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
 *       bill(record.key(), record.value());
 *     }
 *   }
 *   consumer.commit(Duration.ofSeconds(5)); // Includes the records of the last poll.
 * }
 * }</pre>
 *
 * <p>By default, each poll acknowledges the records of the previous one; see {@link AckMode}. A
 * record that cannot be deserialized is not returned. It is logged and passed to the {@link
 * FailurePolicy}, which by default writes its original bytes to the dead-letter topic.
 *
 * <p>Only one thread at a time may call {@link #poll} or {@link #commit}. All other methods are
 * thread-safe.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface Consumer<K, V> extends GroupMember {

  /**
   * Returns the next records as soon as any are available. The result is empty after a timeout, a
   * {@link #wakeup} or an interrupt. The interrupt flag stays set.
   *
   * @throws PartitionException if a partition cannot be read any further. The exception is thrown
   *     once regardless of other partitions, and then by every poll that has no records, until the
   *     application seeks past the problem.
   * @throws MillraceException if the consumer is closed or has stopped after a fatal error
   */
  List<ConsumerRecord<K, V>> poll(Duration timeout);

  /** Makes the current poll return without waiting, or the next one if none is in progress. */
  void wakeup();

  /**
   * Passes a record to the {@link FailurePolicy} instead of acknowledging it. In {@link
   * AckMode#AT_LEAST_ONCE}, call this before the next poll.
   *
   * <p>A retry is returned by a later poll. To preserve the {@link Ordering}, later unacknowledged
   * records with the same key are recalled and returned again after the failed one, one at a time.
   * Use {@link #isCurrent} to skip recalled records.
   *
   * @return false if the record is no longer current
   * @throws IllegalStateException in {@link AckMode#AT_MOST_ONCE}
   */
  boolean fail(ConsumerRecord<K, V> record, Exception cause);

  /**
   * Returns whether the application should still process a polled record. This is false once the
   * record is acknowledged, failed or recalled, or its partition is lost.
   */
  boolean isCurrent(ConsumerRecord<K, V> record);
}
