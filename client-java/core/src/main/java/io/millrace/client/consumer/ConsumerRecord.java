package io.millrace.client.consumer;

import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A record read from a partition.
 *
 * @param topic the topic that the record was read from
 * @param partition the partition number
 * @param offset the record's position in the partition
 * @param timestampMillis the record's timestamp, in milliseconds since the epoch
 * @param key the key, or null
 * @param value the value, or null
 * @param headers the headers, in the order they were written. They are safe to forward, because
 *     they lack those that steered this delivery: a delay, TTL, priority or redrive target.
 * @param storedHeaders all headers, for diagnostics and exact copies
 * @param attempt the number of this attempt to process the record, starting at 1. A group counts in
 *     the member's memory, so the number starts again after a rebalance or a restart.
 * @param <K> the key type; {@code byte[]} without a serde
 * @param <V> the value type; {@code byte[]} without a serde
 */
public record ConsumerRecord<K, V>(
    String topic,
    int partition,
    long offset,
    long timestampMillis,
    @Nullable K key,
    @Nullable V value,
    List<Header> headers,
    List<Header> storedHeaders,
    int attempt) {

  /** Creates a record from its stored headers. */
  public ConsumerRecord(
      String topic,
      int partition,
      long offset,
      long timestampMillis,
      @Nullable K key,
      @Nullable V value,
      List<Header> storedHeaders) {
    this(
        topic,
        partition,
        offset,
        timestampMillis,
        key,
        value,
        TextHeaders.forwardable(storedHeaders),
        storedHeaders,
        1);
  }

  public TopicPartition topicPartition() {
    return new TopicPartition(topic, partition);
  }

  /**
   * Returns the value of the last of the {@link #headers} with this name as UTF-8 text, or null.
   */
  public @Nullable String header(String name) {
    return TextHeaders.text(headers, name);
  }

  /** Returns a copy with another key and value, such as their deserialized forms. */
  public <A, B> ConsumerRecord<A, B> withKeyValue(@Nullable A newKey, @Nullable B newValue) {
    return new ConsumerRecord<>(
        topic,
        partition,
        offset,
        timestampMillis,
        newKey,
        newValue,
        headers,
        storedHeaders,
        attempt);
  }
}
