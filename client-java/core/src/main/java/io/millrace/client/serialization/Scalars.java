package io.millrace.client.serialization;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.invoke.MethodType;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.MonthDay;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.Period;
import java.time.YearMonth;
import java.time.ZonedDateTime;
import java.util.Map;
import java.util.UUID;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The encodings of {@link Serdes#scalar}. Changing one would move keys to other partitions. */
final class Scalars {

  private static final Map<Class<?>, Serde<?>> SERDES =
      Map.ofEntries(
          Map.entry(byte[].class, Serdes.bytes()),
          Map.entry(String.class, Serdes.string()),
          Map.entry(ByteBuffer.class, Serdes.of(Scalars::contentOf, ByteBuffer::wrap)),
          binary(
              Boolean.class,
              1,
              (buffer, flag) -> buffer.put((byte) (flag ? 1 : 0)),
              Scalars::readBoolean),
          binary(Byte.class, Byte.BYTES, ByteBuffer::put, ByteBuffer::get),
          binary(Short.class, Short.BYTES, ByteBuffer::putShort, ByteBuffer::getShort),
          binary(Integer.class, Integer.BYTES, ByteBuffer::putInt, ByteBuffer::getInt),
          binary(Long.class, Long.BYTES, ByteBuffer::putLong, ByteBuffer::getLong),
          binary(Float.class, Float.BYTES, ByteBuffer::putFloat, ByteBuffer::getFloat),
          binary(Double.class, Double.BYTES, ByteBuffer::putDouble, ByteBuffer::getDouble),
          text(Character.class, Scalars::parseCharacter),
          text(UUID.class, UUID::fromString),
          text(BigInteger.class, BigInteger::new),
          text(BigDecimal.class, BigDecimal::new),
          text(Instant.class, Instant::parse),
          text(LocalDate.class, LocalDate::parse),
          text(LocalTime.class, LocalTime::parse),
          text(LocalDateTime.class, LocalDateTime::parse),
          text(OffsetDateTime.class, OffsetDateTime::parse),
          text(OffsetTime.class, OffsetTime::parse),
          text(ZonedDateTime.class, ZonedDateTime::parse),
          text(Duration.class, Duration::parse),
          text(Period.class, Period::parse),
          text(YearMonth.class, YearMonth::parse),
          text(MonthDay.class, MonthDay::parse));

  private Scalars() {}

  /** Returns null if the type is not a scalar. */
  @SuppressWarnings({"unchecked", "rawtypes"}) // Each serde is stored under its own type.
  static <T> @Nullable Serde<T> find(Class<T> type) {
    if (type.isEnum()) {
      return Serdes.builtIn(
          constant -> ((Enum<?>) constant).name().getBytes(UTF_8),
          bytes -> type.cast(Enum.valueOf((Class) type, new String(bytes, UTF_8))));
    }
    Class<?> boxed = MethodType.methodType(type).wrap().returnType();
    return (Serde<T>) SERDES.get(boxed);
  }

  private static <T> Map.Entry<Class<T>, Serde<T>> text(Class<T> type, Function<String, T> parser) {
    return Map.entry(
        type,
        Serdes.builtIn(
            value -> value.toString().getBytes(UTF_8),
            bytes -> parser.apply(Serdes.string().deserialize(bytes))));
  }

  private static <T> Map.Entry<Class<T>, Serde<T>> binary(
      Class<T> type,
      int size,
      BiFunction<ByteBuffer, T, ByteBuffer> put,
      Function<ByteBuffer, T> get) {
    Serdes.Deserializer<T> reader =
        bytes -> {
          if (bytes.length != size) {
            throw new IllegalArgumentException(
                "%s is binary and needs %d; read text as a String"
                    .formatted(type.getSimpleName(), size));
          }
          return get.apply(ByteBuffer.wrap(bytes));
        };
    return Map.entry(
        type, Serdes.builtIn(value -> put.apply(ByteBuffer.allocate(size), value).array(), reader));
  }

  /** Like Kafka, ignores the position. */
  private static byte[] contentOf(ByteBuffer buffer) {
    byte[] bytes = new byte[buffer.limit()];
    buffer.get(0, bytes);
    return bytes;
  }

  private static boolean readBoolean(ByteBuffer buffer) {
    byte value = buffer.get();
    if (value != 0 && value != 1) {
      throw new IllegalArgumentException("the byte is " + value + ", but a Boolean is 0 or 1");
    }
    return value == 1;
  }

  private static char parseCharacter(String text) {
    if (text.length() != 1) {
      throw new IllegalArgumentException("the text is not one character; read it as a String");
    }
    return text.charAt(0);
  }
}
