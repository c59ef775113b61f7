package io.millrace.client.consumer;

import io.millrace.client.internal.util.TextHeaders;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import io.millrace.common.TopicPartition;
import java.util.List;

/**
 * A record read from a partition.
 *
 * @param topic the topic that the record was read from
 * @param partition the partition number
 * @param offset the record's position in the partition
 * @param timestampMillis the record's timestamp, in milliseconds since the epoch
 * @param key the key, or null
 * @param value the value, or null
 * @param headers the headers, in the order they were written. They are safe to forward: a delay,
 *     TTL, priority or redrive target is {@linkplain Header#spent spent}, and only a {@link Reader}
 *     returns it.
 * @param <K> the key type; {@code byte[]} without a serde
 * @param <V> the value type; {@code byte[]} without a serde
 */
public record ConsumerRecord<K, V>(
    String topic,
    int partition,
    long offset,
    long timestampMillis,
    K key,
    V value,
    List<Header> headers) {

  public ConsumerRecord {
    if (TextHeaders.any(headers, ConsumerRecord::steers)) {
      headers = headers.stream().map(h -> new Header(h.key(), h.value(), steers(h))).toList();
    }
  }

  private static boolean steers(Header header) {
    return QueueHeaders.STEERING.contains(header.key());
  }

  public TopicPartition topicPartition() {
    return new TopicPartition(topic, partition);
  }

  /** Returns the value of the last header with this name as UTF-8 text, or null. */
  public String header(String name) {
    return TextHeaders.text(headers, name);
  }

  /** Returns a copy with another key and value, such as their deserialized forms. */
  public <A, B> ConsumerRecord<A, B> withKeyValue(A newKey, B newValue) {
    return new ConsumerRecord<>(
        topic, partition, offset, timestampMillis, newKey, newValue, headers);
  }
}
