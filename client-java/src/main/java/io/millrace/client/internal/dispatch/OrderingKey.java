package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Ordering;
import java.util.Arrays;

/**
 * Identifies records that must be processed in order. Keys are compared by their bytes rather than
 * by a hash, so different keys never wait for each other.
 *
 * @param scope a topic, a partition or a single record
 * @param key the record key, or null for the whole scope
 */
record OrderingKey(String scope, byte[] key) {

  /**
   * Returns a record's ordering key.
   *
   * @param topic the original topic, so that records from retry topics share their key's queue
   */
  static OrderingKey of(Ordering ordering, String topic, ConsumerRecord<byte[], byte[]> record) {
    if (ordering == Ordering.PARTITION) {
      return new OrderingKey(record.topic() + '/' + record.partition(), null);
    }
    return ordering == Ordering.KEY && record.key() != null
        ? new OrderingKey(topic, record.key())
        : unordered(record);
  }

  /** Returns a key that no other record has. */
  static OrderingKey unordered(ConsumerRecord<byte[], byte[]> record) {
    return new OrderingKey(record.topic() + '/' + record.partition() + '/' + record.offset(), null);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof OrderingKey o && scope.equals(o.scope) && Arrays.equals(key, o.key);
  }

  @Override
  public int hashCode() {
    // The MurmurHash3 finalizer spreads similar keys, such as counters, across buckets.
    int h = 31 * scope.hashCode() + Arrays.hashCode(key);
    h ^= h >>> 16;
    h *= 0x85ebca6b;
    h ^= h >>> 13;
    h *= 0xc2b2ae35;
    return h ^ h >>> 16;
  }
}
