package io.millrace.client.queue;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.errors.InvalidDelayException;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A record that is leased to this consumer. No other consumer of the queue receives it until the
 * lease ends.
 *
 * <p><em>Settle</em> the record once, with {@link #ack}, {@link #retry()}, {@link #release} or
 * {@link #reject}. Any call after that throws {@link IllegalStateException}. If the lease expires
 * first, the attempt has failed, as with {@link #retry()}. A crash of the consumer counts against a
 * record only if it keeps happening while the record runs alone.
 *
 * <p>The methods are thread-safe and do not block; calls are sent in batches. A future completes on
 * the client's callback thread when a majority of replicas has stored the change. It fails with
 * {@link LeaseLostException} if the lease had ended, or with another {@link MillraceException}
 * after the request timeout. Failed settlements are also logged.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface QueueRecord<K, V> {

  /** Returns the record with its partition, offset, timestamp and headers. */
  ConsumerRecord<K, V> record();

  /** Returns the key, or null. */
  default @Nullable K key() {
    return record().key();
  }

  /** Returns the value, or null. */
  default @Nullable V value() {
    return record().value();
  }

  /** Returns the {@linkplain ConsumerRecord#headers headers}. */
  default List<Header> headers() {
    return record().headers();
  }

  /** Returns the value of the last header with this name as UTF-8 text, or null. */
  default @Nullable String header(String name) {
    return record().header(name);
  }

  /** Returns the number of this attempt, as in a group. It is the {@link #deliveryCount}. */
  default int attempt() {
    return record().attempt();
  }

  /**
   * Returns the number of this delivery, starting at 1. Released deliveries are not counted. Those
   * whose consumer crashed are, so the number can exceed the queue's maximum of attempts.
   */
  int deliveryCount();

  /** Marks the record as processed. Once the future succeeds, it is never delivered again. */
  CompletableFuture<@Nullable Void> ack();

  /** Fails this attempt. The record returns after the queue's backoff, if it has attempts left. */
  CompletableFuture<@Nullable Void> retry();

  /**
   * Like {@link #retry()}, with a specific delay.
   *
   * @throws InvalidDelayException unless the delay is from 0 to 30 days; the record stays unsettled
   */
  CompletableFuture<@Nullable Void> retry(Duration delay);

  /** Returns the record to the queue at once, without using up an attempt. */
  CompletableFuture<@Nullable Void> release();

  /** Dead-letters the record without further attempts, or blocks its key if the queue does so. */
  CompletableFuture<@Nullable Void> reject(String reason);

  /**
   * Makes the lease end after {@code timeout}, counted from now. A handler does not need this, and
   * cannot escape its {@code handlerTimeout} with it.
   *
   * @throws InvalidDelayException unless the timeout is from 100 ms to 12 hours
   */
  CompletableFuture<@Nullable Void> extend(Duration timeout);
}
