package io.millrace.client.serialization;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.errors.DeserializationException;
import io.millrace.protocol.message.OffsetRange;
import org.junit.jupiter.api.Test;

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
        .isInstanceOf(DeserializationException.class);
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
}
