package io.millrace.client.producer;

import io.millrace.client.internal.util.Checks;
import io.millrace.common.Header;
import java.util.List;

/**
 * A record to send. Do not modify a {@code byte[]} key or value, or the headers, until the send
 * completes: the producer cannot copy them before it knows the topic's partitions.
 *
 * @param partition null to choose by the key's hash, as Kafka's default partitioner does. Records
 *     without a key go to one partition per batch (KIP-480).
 * @param key may be null
 * @param value may be null
 * @param timestampMillis milliseconds since the epoch, at most one day ahead; null for the send
 *     time
 */
public record ProducerRecord<K, V>(
    String topic, Integer partition, K key, V value, List<Header> headers, Long timestampMillis) {

  public ProducerRecord {
    Checks.notNull("topic", topic);
    headers = headers == null ? List.of() : headers;
  }

  public static <K, V> ProducerRecord<K, V> of(String topic, K key, V value) {
    return new ProducerRecord<>(topic, null, key, value, List.of(), null);
  }

  /** Creates a record without a key. */
  public static <K, V> ProducerRecord<K, V> of(String topic, V value) {
    return of(topic, null, value);
  }

  /** Creates a record for a specific partition. */
  public static <K, V> ProducerRecord<K, V> of(String topic, int partition, K key, V value) {
    return new ProducerRecord<>(topic, partition, key, value, List.of(), null);
  }

  public ProducerRecord<K, V> withPartition(int partition) {
    return new ProducerRecord<>(topic, partition, key, value, headers, timestampMillis);
  }

  public ProducerRecord<K, V> withHeaders(List<Header> headers) {
    return new ProducerRecord<>(topic, partition, key, value, headers, timestampMillis);
  }

  public ProducerRecord<K, V> withTimestamp(long timestampMillis) {
    return new ProducerRecord<>(topic, partition, key, value, headers, timestampMillis);
  }
}
