package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Ordering;
import java.util.Arrays;

/**
 * What is handled in order: a key, a partition, or a single record.
 *
 * <p>Equality is that of the key's bytes, not of some hash of it: two keys never wait for each
 * other, and how keys are spread over lanes has nothing to do with how they are spread over
 * partitions.
 *
 * @param scope topic of the key; for a partition or a single record also its number and offset
 * @param key null: the whole scope
 */
record OrderingKey(String scope, byte[] key) {

  /**
   * @param topic in which the record was produced: a key is one lane also when some of its records
   *     come from a retry topic
   */
  static OrderingKey of(Ordering ordering, String topic, ConsumerRecord<byte[], byte[]> record) {
    if (ordering == Ordering.PARTITION) {
      return new OrderingKey(record.topic() + '/' + record.partition(), null);
    }
    return ordering == Ordering.KEY && record.key() != null
        ? new OrderingKey(topic, record.key())
        : unordered(record);
  }

  /** A record that waits for no other. */
  static OrderingKey unordered(ConsumerRecord<byte[], byte[]> record) {
    return new OrderingKey(record.topic() + '/' + record.partition() + '/' + record.offset(), null);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof OrderingKey o && scope.equals(o.scope) && Arrays.equals(key, o.key);
  }

  @Override
  public int hashCode() {
    // Keys that differ in few bits, as counters do, must not fall together in a table: mixed well.
    int h = 31 * scope.hashCode() + Arrays.hashCode(key);
    h ^= h >>> 16;
    h *= 0x85ebca6b;
    h ^= h >>> 13;
    h *= 0xc2b2ae35;
    return h ^ h >>> 16;
  }
}
