package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Ordering;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Identifies records that must be processed in order. Keys are compared by their bytes rather than
 * by a hash, so different keys never wait for each other.
 *
 * @param scope a topic, a partition or a single record
 * @param key the record key, or null for the whole scope
 */
record OrderingKey(String scope, byte @Nullable [] key) {

  static OrderingKey of(Ordering ordering, ConsumerRecord<byte[], byte[]> record) {
    if (ordering == Ordering.KEY && record.key() != null) {
      return new OrderingKey(record.topic(), record.key());
    }
    String partition = record.topic() + '/' + record.partition();
    return new OrderingKey(
        ordering == Ordering.PARTITION ? partition : partition + '/' + record.offset(), null);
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
