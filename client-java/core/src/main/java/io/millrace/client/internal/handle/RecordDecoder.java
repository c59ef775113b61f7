package io.millrace.client.internal.handle;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.client.serialization.Serde;
import io.millrace.common.Header;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Turns a stored record into the one that the application sees. Each call works on a copy of the
 * bytes, so nothing that a serde or a handler changes can reach a retry or a dead letter.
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
    List<Header> storedHeaders = copy(stored.storedHeaders());
    List<Header> headers = TextHeaders.forwardable(storedHeaders);
    try {
      return new ConsumerRecord<>(
          stored.topic(),
          stored.partition(),
          stored.offset(),
          stored.timestampMillis(),
          keySerde.deserialize(stored.topic(), headers, copy(stored.key())),
          valueSerde.deserialize(stored.topic(), headers, copy(stored.value())),
          headers,
          storedHeaders,
          attempt);
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  private static List<Header> copy(List<Header> headers) {
    return headers.isEmpty()
        ? List.of()
        : headers.stream().map(header -> new Header(header.key(), copy(header.value()))).toList();
  }

  private static byte @Nullable [] copy(byte @Nullable [] bytes) {
    return bytes == null ? null : bytes.clone();
  }
}
