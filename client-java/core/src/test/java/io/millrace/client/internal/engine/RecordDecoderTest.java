package io.millrace.client.internal.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecordDecoderTest {
  private final ConsumerRecord<byte[], byte[]> stored =
      new ConsumerRecord<>("t", 0, 0, 0, new byte[] {1}, new byte[] {2}, List.of());

  @Test
  void handlerCannotChangeTheStoredBytes() throws IOException {
    var decoder = new RecordDecoder<>(Serdes.bytes(), Serdes.scalar(ByteBuffer.class));
    ConsumerRecord<byte[], ByteBuffer> record = decoder.decode(stored, 1);

    record.key()[0] = 0;
    record.value().put((byte) 0);

    assertThat(stored.key()).containsExactly(1);
    assertThat(stored.value()).containsExactly(2);
  }

  @Test
  void pollGetsTheStoredBytes() throws IOException {
    var decoder = new RecordDecoder<>(Serdes.string(), Serdes.bytes());

    assertThat(decoder.decodeForPoll(stored, 1).value()).isSameAs(stored.value());
  }

  @Test
  void failingSerdeOfAPollCannotChangeTheStoredBytes() {
    Serde<byte[]> decryptsInPlace =
        Serdes.of(
            bytes -> bytes,
            bytes -> {
              bytes[0] = 0;
              throw new IOException("wrong key");
            });
    var decoder = new RecordDecoder<>(Serdes.bytes(), decryptsInPlace);

    assertThatThrownBy(() -> decoder.decodeForPoll(stored, 1)).hasMessage("wrong key");
    assertThat(stored.value()).containsExactly(2);
  }
}
