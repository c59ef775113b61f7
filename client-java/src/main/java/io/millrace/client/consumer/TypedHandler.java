package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;
import io.millrace.client.serialization.Serde;

/**
 * Handles keys and values as objects.
 *
 * <p>What cannot be decoded is a permanent failure: the record goes where the {@link FailurePolicy}
 * says, with the bytes it came with.
 */
@FunctionalInterface
public interface TypedHandler<K, V> {

  /**
   * @param record as it came, with headers and place
   */
  void handle(K key, V value, ConsumerRecord<byte[], byte[]> record) throws Exception;

  static <K, V> RecordHandler of(Serde<K> keys, Serde<V> values, TypedHandler<K, V> handler) {
    Checks.notNull("keys", keys);
    Checks.notNull("values", values);
    Checks.notNull("handler", handler);
    return record ->
        handler.handle(keys.deserialize(record.key()), values.deserialize(record.value()), record);
  }
}
