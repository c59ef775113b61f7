package io.millrace.tools.log;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.tools.cli.PrintableBytes;
import io.millrace.tools.log.BatchAnnotator.Field;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;

class BatchAnnotatorTest {

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private static ByteBuffer batch(Compression codec) {
    BatchWriter writer = new BatchWriter(codec, 10_000);
    writer.tryAppend(1000, bytes("key"), bytes("v".repeat(200)), List.of(new Header("h", null)));
    writer.tryAppend(1003, null, bytes("w".repeat(200)), List.of());
    ByteBuffer built = writer.build(7, (short) 1, 40);
    return ByteBuffer.allocate(built.remaining()).put(built).flip();
  }

  private static Field named(List<Field> fields, String name) {
    return fields.stream().filter(field -> field.name().equals(name)).findFirst().orElseThrow();
  }

  @Test
  void everyByteIsInOneField() throws InvalidBatchException {
    for (ByteBuffer batch :
        List.of(
            batch(Compression.NONE),
            batch(Compression.LZ4),
            ControlBatch.encode(ControlType.NO_OP.code(), new byte[0]),
            ControlBatch.encode(ControlType.COMMIT.code(), bytes("content")))) {
      int at = 0;
      for (Field field : BatchAnnotator.annotate(batch, 0)) {
        if (field.depth() == 0) {
          assertThat(Integer.parseInt(field.position())).as(field.name()).isEqualTo(at);
          at += field.bytes();
        }
      }
      assertThat(at).isEqualTo(batch.limit());
    }
  }

  @Test
  void describesFieldValues() throws InvalidBatchException {
    List<Field> fields = BatchAnnotator.annotate(batch(Compression.NONE), 0);
    assertThat(named(fields, "producerId"))
        .isEqualTo(new Field("43", 8, "0000000000000007", 0, "producerId", "7"));
    assertThat(named(fields, "lastOffsetDelta").value()).isEqualTo("1");
    assertThat(named(fields, "key").value()).isEqualTo("'key'");
    assertThat(named(fields, "headerValueLength").value()).isEqualTo("-1, null");
    assertThat(named(fields, "maxTimestamp").value()).isEqualTo("1003, 1970-01-01T00:00:01.003Z");
    assertThat(named(fields, "crc").value()).contains("CRC-32C");

    List<Field> packed = BatchAnnotator.annotate(batch(Compression.ZSTD), 0);
    assertThat(named(packed, "records").value()).startsWith("zstd, ").contains("decompressed");
    assertThat(packed.stream().filter(field -> field.name().equals("key"))).hasSize(1);
    assertThat(named(packed, "key").position()).startsWith("+");
  }

  @Test
  void escapesUnprintableBytes() {
    assertThat(PrintableBytes.format(null, 10)).isEqualTo("null");
    assertThat(PrintableBytes.format(bytes("a'b\\\n\r\t\u001b[2J"), 20))
        .isEqualTo("'a\\'b\\\\\\n\\r\\t\\u001b[2J'");
    assertThat(PrintableBytes.format(bytes("h\u00e4llo"), 2)).isEqualTo("'h'.. (6 bytes)");
    assertThat(PrintableBytes.format(new byte[] {(byte) 0xff, 1, 2}, 2))
        .isEqualTo("0xff01.. (3 bytes)");
    assertThat(PrintableBytes.format(new byte[0], 2)).isEqualTo("''");
  }
}
