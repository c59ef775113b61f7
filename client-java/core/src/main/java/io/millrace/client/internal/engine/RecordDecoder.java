package io.millrace.client.internal.engine;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Copies;
import io.millrace.client.internal.util.OnlyReads;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Turns a stored record into the one that the application sees. Nothing that a serde or a handler
 * changes can reach a retry or a dead letter, because the application's code gets a copy of the
 * bytes. Our own serdes only read, so each attempt lets them read the stored bytes again.
 */
public record RecordDecoder<K, V>(Serde<K> keySerde, Serde<V> valueSerde) {

  public RecordDecoder {
    Checks.notNull("keySerde", keySerde);
    Checks.notNull("valueSerde", valueSerde);
  }

  /**
   * Runs the application's serdes, so the caller must hold no lock.
   *
   * @throws IOException if a serde had to wrap one. A classifier thus sees the same exception from
   *     a serde as from a handler.
   */
  public ConsumerRecord<K, V> decode(ConsumerRecord<byte[], byte[]> stored, int attempt)
      throws IOException {
    return deserialize(
        stored,
        onlyReads(keySerde) ? stored.key() : Copies.copyOf(stored.key()),
        onlyReads(valueSerde) ? stored.value() : Copies.copyOf(stored.value()),
        Copies.copyOf(stored.storedHeaders()),
        attempt);
  }

  /**
   * Like {@link #decode}, for a poll. Once the serdes have succeeded, the stored record is not
   * needed again. So the application may keep its arrays, unless a serde could change them first.
   */
  public ConsumerRecord<K, V> decodeForPoll(ConsumerRecord<byte[], byte[]> stored, int attempt)
      throws IOException {
    return changesNothing(keySerde) && changesNothing(valueSerde)
        ? deserialize(stored, stored.key(), stored.value(), stored.storedHeaders(), attempt)
        : decode(stored, attempt);
  }

  private static boolean onlyReads(Serde<?> serde) {
    return serde instanceof OnlyReads || serde instanceof JsonSerde;
  }

  private static boolean changesNothing(Serde<?> serde) {
    return Serdes.bytes().equals(serde) || onlyReads(serde);
  }

  private ConsumerRecord<K, V> deserialize(
      ConsumerRecord<byte[], byte[]> stored,
      byte @Nullable [] key,
      byte @Nullable [] value,
      List<Header> storedHeaders,
      int attempt)
      throws IOException {
    List<Header> headers = TextHeaders.forwardable(storedHeaders);
    try {
      return new ConsumerRecord<>(
          stored.topic(),
          stored.partition(),
          stored.offset(),
          stored.timestampMillis(),
          keySerde.deserialize(stored.topic(), headers, key),
          valueSerde.deserialize(stored.topic(), headers, value),
          headers,
          storedHeaders,
          attempt);
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }
}
