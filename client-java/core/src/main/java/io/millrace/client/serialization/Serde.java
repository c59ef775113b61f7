package io.millrace.client.serialization;

import io.millrace.common.Header;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Converts keys or values to bytes and back. {@link Serdes} and {@link JsonSerde} provide common
 * implementations. An implementation must be thread-safe and should map null to null.
 *
 * <p>The client calls only the methods with a topic and headers. Override them to use a schema
 * registry or a type header.
 *
 * @param <T> the application's type
 */
public interface Serde<T> {

  /** Returns the bytes to send. The array must not be modified afterwards. */
  byte @Nullable [] serialize(@Nullable T value);

  /**
   * Returns the bytes to send to a topic. By default, calls {@link #serialize(Object)}.
   *
   * @param headers a copy of the record's headers, which this call may change. An added header
   *     replaces those of the same name that the record came with, such as a forwarded type.
   */
  default byte @Nullable [] serialize(String topic, List<Header> headers, @Nullable T value) {
    return serialize(value);
  }

  /**
   * Restores a value. A group or queue classifies an exception like one from its handler.
   *
   * @throws io.millrace.client.errors.DeserializationException if the bytes are malformed
   */
  @Nullable T deserialize(byte @Nullable [] bytes);

  /**
   * Restores a value from a topic. By default, calls {@link #deserialize(byte[])}.
   *
   * @param headers the record's headers, which must not be changed
   */
  default @Nullable T deserialize(String topic, List<Header> headers, byte @Nullable [] bytes) {
    return deserialize(bytes);
  }
}
