package io.millrace.client.serialization;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.client.errors.DeserializationException;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.OnlyReads;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Built-in serdes. All of them map null to null.
 *
 * <pre>{@code
 * Serde<String> keys = Serdes.string();
 * Serde<Order> values = Serdes.of(Order::toByteArray, Order::parseFrom); // a protobuf message
 * }</pre>
 */
public final class Serdes {

  private static final Serde<byte[]> BYTES = of(bytes -> bytes, bytes -> bytes);
  private static final Serde<String> STRING =
      builtIn(text -> text.getBytes(UTF_8), Serdes::decodeUtf8);

  /** Restores a value from non-null bytes. */
  @FunctionalInterface
  public interface Deserializer<T> {
    @Nullable T deserialize(byte[] bytes) throws IOException;
  }

  private Serdes() {}

  /** Passes byte arrays through without copying. */
  public static Serde<byte[]> bytes() {
    return BYTES;
  }

  /** Encodes strings as UTF-8. Malformed input is rejected rather than replaced. */
  public static Serde<String> string() {
    return STRING;
  }

  /**
   * Returns the serde of a single value, such as a key. The encoding is Kafka's where Kafka has
   * one, so a key reaches the same partition from both clients.
   *
   * <ul>
   *   <li>{@code byte[]} is unchanged, and a {@code ByteBuffer} is its bytes from 0 to its limit.
   *   <li>The primitive numbers and their wrappers are big-endian binary of their own size. A
   *       boolean is one byte, 0 or 1.
   *   <li>An enum constant is its name in UTF-8.
   *   <li>{@code String}, {@code Character}, {@code UUID}, {@code BigInteger}, {@code BigDecimal},
   *       and the dates, times and durations of {@code java.time} are their {@code toString()} in
   *       UTF-8.
   * </ul>
   *
   * @throws IllegalArgumentException for any other type
   */
  public static <T> Serde<T> scalar(Class<T> type) {
    if (!isScalar(type)) {
      throw new IllegalArgumentException(
          type.getName() + " is not a scalar; use JsonSerde.of or Serdes.of");
    }
    return requireNonNull(Scalars.find(type));
  }

  /** Returns whether {@link #scalar} accepts the type. */
  public static boolean isScalar(Class<?> type) {
    return Scalars.find(Checks.notNull("type", type)) != null;
  }

  /**
   * Combines two functions, neither of which is called with null. The deserializer's exceptions
   * pass through, an {@code IOException} as an {@link UncheckedIOException}. By default, consumers
   * retry them, because the cause may be an outage. Throw a {@link DeserializationException} to
   * give a record up at once.
   */
  public static <T> Serde<T> of(
      Function<T, byte @Nullable []> serializer, Deserializer<T> deserializer) {
    Checks.notNull("serializer", serializer);
    Checks.notNull("deserializer", deserializer);
    return new Serde<>() {
      @Override
      public byte @Nullable [] serialize(@Nullable T value) {
        return value == null ? null : serializer.apply(value);
      }

      @Override
      public @Nullable T deserialize(byte @Nullable [] bytes) {
        try {
          return bytes == null ? null : deserializer.deserialize(bytes);
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
      }
    };
  }

  /**
   * Like {@link #of}, but the consumer passes the bytes without copying them. The deserializer must
   * not change them, and it may throw only if they are malformed.
   */
  static <T> Serde<T> builtIn(Function<T, byte[]> serializer, Deserializer<T> deserializer) {
    return new BuiltIn<>(serializer, deserializer);
  }

  private record BuiltIn<T>(Function<T, byte[]> serializer, Deserializer<T> deserializer)
      implements Serde<T>, OnlyReads {

    @Override
    public byte @Nullable [] serialize(@Nullable T value) {
      return value == null ? null : serializer.apply(value);
    }

    @Override
    public @Nullable T deserialize(byte @Nullable [] bytes) {
      if (bytes == null) {
        return null;
      }
      try {
        return deserializer.deserialize(bytes);
      } catch (IOException | RuntimeException e) {
        throw new DeserializationException(
            "cannot deserialize " + bytes.length + " bytes: " + e.getMessage(), e);
      }
    }
  }

  /**
   * Serializes a record as a producer does, with the headers that the serdes add. Runs them on the
   * calling thread, and throws what they throw.
   */
  public static <K, V> ProducerRecord<byte[], byte[]> serialize(
      ProducerRecord<K, V> record, Serde<K> keySerde, Serde<V> valueSerde) {
    List<Header> original = Checks.notNull("record", record).headers();
    List<Header> headers = new ArrayList<>(original);
    byte[] key = keySerde.serialize(record.topic(), headers, record.key());
    byte[] value = valueSerde.serialize(record.topic(), headers, record.value());
    if (!original.isEmpty() && !headers.equals(original)) {
      List<Header> added = new ArrayList<>(headers);
      original.forEach(added::remove);
      added.forEach(header -> headers.removeIf(each -> each.key().equals(header.key())));
      headers.addAll(added);
    }
    return new ProducerRecord<>(
        record.topic(), record.partition(), key, value, headers, record.timestampMillis());
  }

  private static String decodeUtf8(byte[] bytes) throws IOException {
    try {
      return UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
    } catch (CharacterCodingException e) {
      throw new IOException("invalid UTF-8", e);
    }
  }
}
