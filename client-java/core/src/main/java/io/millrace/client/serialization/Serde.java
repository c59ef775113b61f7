package io.millrace.client.serialization;

/**
 * Converts keys or values to bytes and back. {@link Serdes} and {@link JsonSerde} provide common
 * implementations. An implementation must be thread-safe and should map null to null.
 *
 * @param <T> the application's type
 */
public interface Serde<T> {

  /** Returns the bytes to send. The array must not be modified afterwards. */
  byte[] serialize(T value);

  /**
   * Restores a value.
   *
   * @throws io.millrace.client.errors.DeserializationException if the bytes are malformed
   */
  T deserialize(byte[] bytes);
}
