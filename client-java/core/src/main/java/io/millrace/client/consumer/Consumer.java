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
 * <p>By default, each poll acknowledges the records of the previous one; see {@link AckMode}. If a
 * loop over them has ended early, the records that it never reached are returned again instead.
 *
 * <p>A record that cannot be deserialized is not returned. The {@link FailurePolicy} applies to it
 * as to the failure of a handler. Later polls make its retries, and meanwhile return the records of
 * other keys. The application handles all other failures itself.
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
}
