package io.millrace.client.serialization;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.apache.kafka.common.serialization.Serdes.serdeFrom;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.core.type.TypeReference;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.DeserializationException;
import io.millrace.client.errors.UnavailableException;
import io.millrace.protocol.message.OffsetRange;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.time.temporal.ChronoUnit;
import java.util.Date;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class SerdeTest {

  private static final Serde<OffsetRange> PROTOBUF =
      Serdes.of(OffsetRange::toByteArray, OffsetRange::parseFrom);

  record Order(String goods, int count) {}

  @Test
  void stringSerdeRejectsInvalidUtf8() {
    Serde<String> text = Serdes.string();
    assertThat(text.deserialize(text.serialize("größer"))).isEqualTo("größer");
    assertThatThrownBy(() -> text.deserialize(new byte[] {(byte) 0xc3, 0x28}))
        .isInstanceOf(DeserializationException.class)
        .hasMessageContaining("2 bytes");
  }

  @Test
  void protobufMessages() {
    Serde<OffsetRange> ranges = PROTOBUF;
    OffsetRange range = OffsetRange.newBuilder().setFirst(3).setEnd(9).build();
    assertThat(ranges.deserialize(ranges.serialize(range))).isEqualTo(range);
    assertThatThrownBy(() -> ranges.deserialize(new byte[] {(byte) 0xff}))
        .isInstanceOf(UncheckedIOException.class);
  }

  @Test
  void json() {
    JsonSerde<Order> orders = JsonSerde.of(Order.class);
    assertThat(orders.deserialize(orders.serialize(new Order("salt", 2))))
        .isEqualTo(new Order("salt", 2));
    assertThatThrownBy(() -> orders.deserialize(new byte[] {'{'}))
        .isInstanceOf(DeserializationException.class)
        .hasMessageContaining("Order");
    assertThatThrownBy(() -> JsonSerde.of(Object.class).serialize(new Object()))
        .isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void nullIsNull() {
    assertThat(Serdes.bytes().serialize(null)).isNull();
    assertThat(Serdes.string().serialize(null)).isNull();
    assertThat(Serdes.string().deserialize(null)).isNull();
    assertThat(JsonSerde.of(Order.class).deserialize(null)).isNull();
    assertThat(JsonSerde.of(Order.class).serialize(null)).isNull();
    assertThat(PROTOBUF.deserialize(null)).isNull();
    assertThat(PROTOBUF.serialize(null)).isNull();
  }

  static Stream<Object> kafkaScalars() {
    return Stream.of(new UUID(7, -1), "größer", (short) -2, 70_000, -5L, 1.5f, -0.1, true, false);
  }

  @ParameterizedTest
  @MethodSource("kafkaScalars")
  @SuppressWarnings("unchecked")
  <T> void scalarHasKafkasEncoding(T value) {
    Class<T> type = (Class<T>) value.getClass();
    byte[] expected = serdeFrom(type).serializer().serialize("t", value);
    assertThat(Serdes.scalar(type).serialize(value)).isEqualTo(expected);
    assertThat(Serdes.scalar(type).deserialize(expected)).isEqualTo(value);
  }

  @Test
  void bufferHasKafkasEncoding() {
    ByteBuffer buffer = ByteBuffer.wrap(new byte[] {1, 2, 3, 4}, 1, 2);
    assertThat(Serdes.scalar(ByteBuffer.class).serialize(buffer))
        .isEqualTo(serdeFrom(ByteBuffer.class).serializer().serialize("t", buffer));
  }

  @Test
  void otherScalarsAreTextWithoutQuotes() {
    Serde<ChronoUnit> units = Serdes.scalar(ChronoUnit.class);
    assertThat(units.serialize(ChronoUnit.DAYS)).asString().isEqualTo("DAYS");
    assertThat(units.deserialize("DAYS".getBytes(UTF_8))).isEqualTo(ChronoUnit.DAYS);
    assertThat(Serdes.scalar(LocalDate.class).serialize(LocalDate.EPOCH))
        .asString()
        .isEqualTo("1970-01-01");
    assertThatThrownBy(() -> Serdes.scalar(int.class).deserialize(new byte[8]))
        .isInstanceOf(DeserializationException.class)
        .hasMessageContaining("needs 4");
    assertThatThrownBy(() -> Serdes.scalar(Order.class)).hasMessageContaining("not a scalar");
  }

  record Event(
      String text,
      Instant at,
      OffsetDateTime local,
      LocalDate day,
      Duration took,
      Date old,
      ChronoUnit unit) {}

  static class Bean {
    public int second = 2;
    public int first = 1;
  }

  @JsonTypeInfo(use = JsonTypeInfo.Id.CLASS)
  interface Payment {}

  record Card(int cents) implements Payment {}

  record Envelope<T>(T body) {}

  @ParameterizedTest
  @MethodSource("mappers")
  void genericTypesKeepTheirElementsAndTypeIds(Object mapper) {
    assertRoundTrip(mapper, new TypeReference<List<Order>>() {}, List.of(new Order("salt", 2)));
    assertRoundTrip(mapper, new TypeReference<List<Payment>>() {}, List.of(new Card(5)));
    assertRoundTrip(mapper, new TypeReference<Envelope<Payment>>() {}, new Envelope<>(new Card(5)));
  }

  private static <T> void assertRoundTrip(Object mapper, TypeReference<T> type, T value) {
    Serde<T> serde = JsonSerde.of(mapper, type.getType());
    assertThat(serde.deserialize(serde.serialize(value))).isEqualTo(value);
  }

  record LookedUp(int id) {
    LookedUp {
      if (id > 0) {
        throw new UnavailableException("registry is down");
      }
    }
  }

  static class Encrypted {
    public void setSecret(String secret) throws IOException {
      throw new IOException("the key service has failed");
    }
  }

  @ParameterizedTest
  @MethodSource("mappers")
  void onlyMalformedJsonIsPermanent(Object mapper) {
    assertFails(JsonSerde.of(mapper, Encrypted.class), "{\"secret\":\"x\"}", FailureKind.UNKNOWN);
    assertFails(JsonSerde.of(mapper, Event.class), "{\"day\":\"x\"}", FailureKind.PERMANENT);
    assertFails(JsonSerde.of(mapper, Order[].class), "[{\"count\":1,", FailureKind.PERMANENT);
    assertFails(JsonSerde.of(mapper, Order.class), "\0\0\0\1binary", FailureKind.PERMANENT);
    assertFails(JsonSerde.of(mapper, LookedUp.class), "{\"id\":1}", FailureKind.UNAVAILABLE);
    assertFails(JsonSerde.of(mapper, Runnable.class), "{}", FailureKind.UNKNOWN);
    assertFails(JsonSerde.of(mapper, Payment.class), "{}", FailureKind.PERMANENT);
    for (String json : List.of("", "{", "7", "[]", "\"text\"", "{\"count\":\"x\"}")) {
      assertFails(JsonSerde.of(mapper, Order.class), json, FailureKind.PERMANENT);
    }
  }

  @Test
  void exceptionOfTheApplicationsDeserializerKeepsItsKind() {
    assertFails(
        Serdes.of(value -> new byte[0], bytes -> new LookedUp(1)), "", FailureKind.UNAVAILABLE);
  }

  private static void assertFails(Serde<?> serde, String text, FailureKind kind) {
    assertThatThrownBy(() -> serde.deserialize(text.getBytes(UTF_8)))
        .extracting(FailureKind::of)
        .isEqualTo(kind);
  }

  static Stream<Object> mappers() throws Exception {
    return Stream.of(DefaultMappers.jackson2(), DefaultMappers.jackson3());
  }

  @ParameterizedTest
  @MethodSource("mappers")
  void bothVersionsOfJacksonWriteTheSameBytes(Object mapper) {
    var event =
        new Event(
            "é/😀",
            Instant.EPOCH,
            OffsetDateTime.parse("2026-01-02T03:04:05+02:00"),
            LocalDate.EPOCH,
            Duration.ofSeconds(90),
            new Date(0),
            ChronoUnit.DAYS);
    Serde<Event> events = JsonSerde.of(mapper, Event.class);
    assertThat(events.serialize(event))
        .asString(UTF_8)
        .isEqualTo(
            """
            {"text":"é/\\uD83D\\uDE00","at":"1970-01-01T00:00:00Z",\
            "local":"2026-01-02T03:04:05+02:00","day":"1970-01-01","took":"PT1M30S",\
            "old":"1970-01-01T00:00:00.000+00:00","unit":"DAYS"}""");
    assertThat(events.deserialize(events.serialize(event))).isEqualTo(event);
    assertThat(JsonSerde.of(mapper, Bean.class).serialize(new Bean()))
        .asString()
        .isEqualTo("{\"second\":2,\"first\":1}");
  }

  @ParameterizedTest
  @MethodSource("mappers")
  void fieldMayBeAddedByTheWriterOrTheReader(Object mapper) {
    byte[] json = "{\"goods\":\"salt\",\"gift\":true}".getBytes(UTF_8);
    assertThat(JsonSerde.of(mapper, Order.class).deserialize(json)).isEqualTo(new Order("salt", 0));
  }
}
