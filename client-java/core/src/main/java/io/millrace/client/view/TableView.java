package io.millrace.client.view;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The latest value of each key of a topic, kept in memory. Every view reads all partitions, without
 * a consumer group. Thread-safe.
 *
 * <pre>{@code
 * TableView<String, String> prices = client.tableView("prices", Serdes.string(), Serdes.string());
 * RecordMetadata ack = producer.send(ProducerRecord.of("prices", "tea", "4")).join();
 * prices.awaitApplied(ack, Duration.ofSeconds(10));
 * prices.get("tea"); // "4"
 * }</pre>
 *
 * <p><b>Contents.</b> A tombstone deletes its key. Keys are equal if their serialized bytes are, as
 * in compaction. The view ignores aborted records, records without a key, and dead letters that
 * were redriven for one group. It applies the records of a transaction one by one. A key that has
 * moved because the topic grew keeps its newest value. Otherwise, the records of one key in
 * different partitions have no order. A key stays when retention deletes its record.
 *
 * <p><b>Loading.</b> The view waits for its topic, and then loads everything that has been
 * acknowledged. It loads again from the start if the topic is recreated, or if retention or
 * compaction may have removed a tombstone that it had not read. A load must take less than the
 * topic's tombstone retention. A loaded view answers from memory, also while the brokers are down.
 *
 * <p><b>Errors.</b> The view stops at its {@linkplain TableViewConfig#maxBytes limit}, at a batch
 * that cannot be decoded, and if access is denied. It then notifies the client's error listener,
 * and every query and wait throws a {@link MillraceException} with that error, such as {@code
 * LIMIT_EXCEEDED}. After {@link #close} they throw {@code CLIENT_CLOSED}. A wait that times out
 * throws {@code NOT_READY} with the reason, and one that is interrupted throws {@code INTERRUPTED}.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface TableView<K, V> extends AutoCloseable {

  /**
   * Receives the changes of a view in order, beginning with those of the load. Before the view
   * loads again, it reports every key as deleted.
   *
   * <p>It runs on the view's thread, so a slow listener delays the view. It may query the view,
   * which then answers without waiting and includes this change. An exception is logged, and the
   * call is not repeated. An {@link Error} closes the client.
   *
   * @param <K> the key type
   * @param <V> the value type
   */
  @FunctionalInterface
  interface Listener<K, V> {
    /** The value is null if the key was deleted, or if its new value cannot be deserialized. */
    void changed(K key, @Nullable V value);
  }

  /**
   * Returns the key's value, or null if it has none. While the view is loading, waits for up to the
   * client's request timeout.
   *
   * <p>Each call deserializes the value, so the caller may modify it. If that fails, the serde's
   * exception is thrown. A malformed record thus affects only its key, until the key is written
   * again.
   */
  @Nullable V get(K key);

  /**
   * Passes each key and its value to the action, in no particular order. Waits as {@link #get}
   * does, and may or may not see changes that happen meanwhile. Logs and skips a record that cannot
   * be deserialized, but throws if the serde is {@linkplain FailureKind#UNAVAILABLE unavailable}.
   */
  void forEach(BiConsumer<? super K, ? super V> action);

  /**
   * Waits until the view and its listener have seen everything that was acknowledged or committed
   * before this call, by any client. Asks the leaders of all partitions. Also waits for the end of
   * the transactions that are open in the topic, because they withhold later records. So do not
   * call it inside a transaction that has written to the topic.
   *
   * @throws IllegalStateException if called by the listener
   */
  void awaitCaughtUp(Duration timeout);

  /**
   * Waits until the view has loaded, and it and its listener have seen one write. Sends no request.
   * The key may have a newer value by then.
   *
   * @throws IllegalArgumentException if the write went to another topic
   * @throws IllegalStateException if called by the listener
   */
  void awaitApplied(RecordMetadata write, Duration timeout);

  /**
   * Returns why the view is not current: it is loading, has stopped, or has not caught up for the
   * client's request timeout. Does not block, so it suits a health check.
   */
  Optional<String> problem();

  /** Stops the view and frees its memory. Does not wait for a running call of the listener. */
  @Override
  void close();
}
