package io.millrace.protocol.batch;

import static io.millrace.protocol.batch.TestBatches.copy;
import static io.millrace.protocol.batch.TestBatches.sealed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.BatchValidator.Limits;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

class BatchValidatorTest {

  private static final long NOW = 1_700_000_000_000L;
  private static final Limits LIMITS = Limits.at(NOW);
  private static final int MAX_BYTES = 100_000;

  private static ByteBuffer good(Compression codec) {
    return copy(TestBatches.build(codec, TestBatches.sample(), 7, (short) 1, 100));
  }

  @ParameterizedTest
  @EnumSource(Compression.class)
  void goodBatchIsAcceptedAndItsHeaderReturned(Compression codec) throws InvalidBatchException {
    ByteBuffer batch = good(codec);
    BatchHeader header = BatchValidator.validate(batch, batch.remaining(), LIMITS);
    assertThat(header)
        .isEqualTo(
            new BatchHeader(
                0,
                batch.remaining() - 12,
                -1,
                (byte) 2,
                BatchHeader.crc(batch, 0),
                (short) codec.id(),
                2,
                1000,
                1005,
                7,
                (short) 1,
                100,
                3));
    assertThat(header.compression()).isEqualTo(codec);
    assertThat(header.lastSequence()).isEqualTo(102);
  }

  @Test
  void paddedVarintThatKafkaCannotReadIsRejected() {
    byte[] record = HexFormat.of().parseHex("8c8080808000" + "000000010100");
    ByteBuffer batch = TestBatches.withPayload(Compression.NONE, 1, record);

    assertThatThrownBy(() -> MemoryRecords.readableRecords(copy(batch)).records().iterator().next())
        .hasStackTraceContaining("Varint is too long");
    assertThat(rejected(batch, MAX_BYTES)).hasMessageContaining("more than 5 bytes");
  }

  static Stream<Arguments> forged() {
    return Stream.of(
        forged("magic 0", b -> b.put(16, (byte) 0), ErrorCode.UNSUPPORTED_MAGIC, "magic 0"),
        forged("magic 1", b -> b.put(16, (byte) 1), ErrorCode.UNSUPPORTED_MAGIC, "magic 1"),
        forged("magic 3", b -> b.put(16, (byte) 3), ErrorCode.UNSUPPORTED_MAGIC, "supported: 2"),
        attributes("timestamp type", 0x08, "attributes 0x0008"),
        attributes("control bit", 0x20, "attributes 0x0020 contain bits that clients must not set"),
        attributes("delete horizon", 0x40, "attributes 0x0040"),
        attributes("unused bit 7", 0x80, "attributes 0x0080"),
        attributes("unused bit 15", 0x8000, "attributes 0x8000"),
        attributes("codec 5", 5, "codec 5 is unknown; supported: 0 to 4"),
        attributes("codec 7", 7, "codec 7"),
        count("no record", 0, -1, "record count 0 is not in 1..1000000"),
        count("negative count", -1, -2, "record count -1"),
        forged(
            "over the limit",
            b -> b.putInt(57, 1_000_001),
            ErrorCode.RECORD_TOO_LARGE,
            "record count 1000001 is not in"),
        count("count above the delta", 4, 2, "last offset delta 2 must be record count - 1 = 3"),
        count("count below the delta", 2, 2, "last offset delta 2 must be record count - 1 = 1"),
        count("delta -1", 3, -1, "last offset delta -1"),
        count("delta of all bits", 3, Integer.MAX_VALUE, "last offset delta 2147483647"),
        count("more than the bytes hold", 200, 199, "malformed batch"),
        count("fewer than the batch holds", 2, 1, "left over after the last record"),
        invalid("offset gap", b -> b.put(65, (byte) 2), "record 0 has offset delta 1"),
        attributes("not really compressed", 4, "invalid zstd data"),
        timestamps(
            "base of the year 3000", 32503680000000L, 32503680000000L, "timestamp 32503680000000"),
        timestamps("a day and 1 ms ahead", NOW + Limits.DAY_MILLIS + 1, 0, "check the clock"),
        producer("id without epoch", 7, -1, 0, "must not be negative"),
        producer("id without sequence", 7, 0, -1, "base sequence -1"),
        producer("negative id", -2, 0, 0, "producer id -2"),
        producer("negative epoch", 7, -2, 0, "epoch -2"),
        producer("negative sequence", 7, 0, -5, "base sequence -5"));
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("forged")
  void rejectsForgedBatch(String name, Consumer<ByteBuffer> change, ErrorCode code, String text) {
    ByteBuffer batch = good(Compression.NONE);
    change.accept(batch);
    InvalidBatchException e = rejected(sealed(batch), MAX_BYTES);
    assertThat(e.code()).isEqualTo(code);
    assertThat(e.code().outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(e).hasMessageContaining(text);
  }

  @Test
  void rejectsControlBatch() {
    ByteBuffer batch = ControlBatch.encode(ControlType.CONF.code(), new byte[] {1});
    assertThat(rejected(batch, MAX_BYTES).code()).isEqualTo(ErrorCode.INVALID_BATCH);
  }

  @ParameterizedTest
  @ValueSource(longs = {Long.MIN_VALUE, -1, 9, 1004, 1006, Long.MAX_VALUE})
  void correctsAWrongMaxTimestamp(long wrong) throws InvalidBatchException {
    ByteBuffer batch = good(Compression.NONE).putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, wrong);

    assertThat(BatchValidator.validate(sealed(batch), MAX_BYTES, LIMITS).maxTimestamp())
        .isEqualTo(1005);
    assertThat(BatchHeader.isIntact(batch, 0)).isTrue();
  }

  @ParameterizedTest
  @CsvSource({"-1000, -1, -1", "-1000, 77, 77", "32503680000000, 77, 77"})
  void everyReaderSeesTheAppendTimeOrNoTimeBefore1970(long base, long appendTime, long expected)
      throws InvalidBatchException {
    ByteBuffer batch = good(Compression.GZIP).putLong(BatchHeader.BASE_TIMESTAMP_OFFSET, base);

    BatchValidator.validate(sealed(batch), MAX_BYTES, new Limits(0, NOW, appendTime, false));

    var cursor = RecordCursor.open(batch);
    cursor.next();
    assertThat(cursor.timestamp()).isEqualTo(expected);
    assertThat(new IndexedBatch(batch).record(1).timestamp()).isEqualTo(expected);
    assertThat(BatchReader.records(batch, MAX_BYTES))
        .allMatch(each -> each.timestamp() == expected);
    ByteBuffer part = new IndexedBatch(batch).select(List.of(1L));
    assertThat(BatchReader.records(part, MAX_BYTES))
        .singleElement()
        .matches(each -> each.timestamp() == expected);
  }

  @Test
  void acceptsBoundaryValues() throws InvalidBatchException {
    ByteBuffer batch =
        copy(
            TestBatches.build(
                Compression.NONE,
                Stream.of(-1L, 0L, NOW + Limits.DAY_MILLIS)
                    .map(time -> TestBatches.input(time, "k", "v"))
                    .toList()));
    batch.putLong(BatchHeader.PRODUCER_ID_OFFSET, Long.MAX_VALUE);
    batch.putShort(BatchHeader.PRODUCER_EPOCH_OFFSET, Short.MAX_VALUE);
    batch.putInt(BatchHeader.BASE_SEQUENCE_OFFSET, Integer.MAX_VALUE);
    BatchHeader header = BatchValidator.validate(sealed(batch), batch.remaining(), LIMITS);
    assertThat(header.lastSequence()).isEqualTo(1);
  }

  @Test
  void ignoresBaseOffsetAndTerm() throws InvalidBatchException {
    ByteBuffer batch = good(Compression.NONE);
    BatchHeader.patch(batch, Long.MIN_VALUE, Integer.MIN_VALUE);
    assertThat(BatchValidator.validate(batch, MAX_BYTES, LIMITS).recordCount()).isEqualTo(3);
  }

  @ParameterizedTest
  @ValueSource(ints = {-1, 1, 100, -700, Integer.MAX_VALUE, Integer.MIN_VALUE})
  void rejectsWrongLength(int more) {
    ByteBuffer batch = good(Compression.NONE);
    int length = batch.getInt(BatchHeader.BATCH_LENGTH_OFFSET);
    batch.putInt(
        BatchHeader.BATCH_LENGTH_OFFSET, more > 1000 || more < -1000 ? more : length + more);
    InvalidBatchException e = rejected(batch, MAX_BYTES);
    assertThat(e.code()).isEqualTo(ErrorCode.INVALID_BATCH);
    assertThat(e).hasMessageContaining("but " + batch.remaining() + " are present");
  }

  @Test
  void rejectsTruncatedOrPaddedBatch() {
    ByteBuffer batch = good(Compression.LZ4);
    for (int size = 0; size < batch.capacity(); size++) {
      ByteBuffer truncated = batch.duplicate().limit(size);
      assertThat(rejected(truncated, MAX_BYTES).code()).isEqualTo(ErrorCode.INVALID_BATCH);
    }
    ByteBuffer longer = ByteBuffer.allocate(batch.capacity() + 1).put(batch.duplicate()).clear();
    assertThat(rejected(longer, MAX_BYTES).code()).isEqualTo(ErrorCode.INVALID_BATCH);
  }

  @Test
  void rejectsOversizedBatchFirst() {
    ByteBuffer batch = good(Compression.NONE);
    InvalidBatchException e = rejected(batch, batch.remaining() - 1);
    assertThat(e.code()).isEqualTo(ErrorCode.RECORD_TOO_LARGE);
    assertThat(e)
        .hasMessage(
            "batch of %d bytes exceeds the topic's limit of %d; send smaller batches or raise"
                + " the topic's max record bytes",
            batch.remaining(), batch.remaining() - 1);
  }

  @ParameterizedTest
  @EnumSource(names = "NONE", mode = EnumSource.Mode.EXCLUDE)
  void rejectsDecompressionBomb(Compression codec) {
    byte[] zeros = new byte[BatchValidator.MAX_DECOMPRESSED_BYTES];
    ByteBuffer batch =
        TestBatches.build(codec, List.of(new TestBatches.Input(0, null, zeros, List.of())));
    InvalidBatchException e = rejected(batch, batch.remaining());
    assertThat(e.code()).isEqualTo(ErrorCode.RECORD_TOO_LARGE);
    assertThat(e).hasMessageContaining("exceed the limit of 21004288 bytes after decompression");
  }

  private static InvalidBatchException rejected(ByteBuffer batch, int maxBytes) {
    InvalidBatchException e =
        catchThrowableOfType(
            InvalidBatchException.class, () -> BatchValidator.validate(batch, maxBytes, LIMITS));
    assertThat(e).isNotNull();
    return e;
  }

  private static Arguments forged(
      String name, Consumer<ByteBuffer> change, ErrorCode code, String text) {
    return Arguments.of(name, change, code, text);
  }

  private static Arguments invalid(String name, Consumer<ByteBuffer> change, String text) {
    return forged(name, change, ErrorCode.INVALID_BATCH, text);
  }

  private static Arguments attributes(String name, int attributes, String text) {
    return invalid(name, b -> b.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) attributes), text);
  }

  private static Arguments count(String name, int count, int delta, String text) {
    return invalid(
        name,
        b ->
            b.putInt(BatchHeader.RECORD_COUNT_OFFSET, count)
                .putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, delta),
        text);
  }

  private static Arguments timestamps(String name, long base, long max, String text) {
    return invalid(
        name,
        b ->
            b.putLong(BatchHeader.BASE_TIMESTAMP_OFFSET, base)
                .putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, max),
        text);
  }

  private static Arguments producer(String name, long id, int epoch, int sequence, String text) {
    return invalid(
        name,
        b ->
            b.putLong(BatchHeader.PRODUCER_ID_OFFSET, id)
                .putShort(BatchHeader.PRODUCER_EPOCH_OFFSET, (short) epoch)
                .putInt(BatchHeader.BASE_SEQUENCE_OFFSET, sequence),
        text);
  }
}
