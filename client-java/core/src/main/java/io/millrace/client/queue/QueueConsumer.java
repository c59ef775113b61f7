package io.millrace.client.queue;

import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;

/**
 * A consumer of a queue that the application polls. To have a handler called on worker threads
 * instead, use a {@link QueueSubscription}.
 *
 * <pre>{@code
 * QueueConsumerConfig config = QueueConsumerConfig.builder("mailer").prefetch(10).build();
 * try (QueueConsumer<String, String> consumer =
 *     client.queueConsumer(config, Serdes.string(), Serdes.string())) {
 *   while (running) {
 *     for (QueueRecord<String, String> job : consumer.poll(Duration.ofSeconds(20))) {
 *       send(job.value());
 *       job.ack();
 *     }
 *   }
 * }
 * }</pre>
 *
 * <p>The application must settle or {@linkplain QueueRecord#extend extend} each record before its
 * lease ends. While jobs are quick, the consumer receives ahead between polls, and releases records
 * that wait for a poll longer than about a third of the lease. A record that cannot be deserialized
 * is not returned, and is retried or rejected as the classifier decides. Thread-safe.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface QueueConsumer<K, V> extends QueueMember {

  /**
   * Returns records as soon as any are available, up to half of the prefetch if that is set, and
   * otherwise one. The result is empty after a timeout, a {@link #wakeup} or an interrupt. The
   * interrupt flag stays set.
   *
   * @throws MillraceException with the code UNKNOWN_QUEUE if the queue does not exist or was
   *     deleted, WRONG_GROUP_TYPE if the name is a consumer group's, or CLIENT_CLOSED
   */
  List<QueueRecord<K, V>> poll(Duration timeout);

  /** Makes the current poll return without waiting, or the next one if none is in progress. */
  void wakeup();
}
