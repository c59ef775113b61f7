package io.millrace.fuzz;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.protocol.batch.IndexedBatch;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.batch.RecordView;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.record.internal.MemoryRecords;

/** Validates a record batch as the leader does. If it is accepted, all readers must agree on it. */
final class BatchTarget implements FuzzTarget {

  private static final int MAX_BYTES = 20 << 20;

  @Override
  public List<byte[]> seeds() {
    List<byte[]> seeds = new ArrayList<>();
    for (Compression compression : Compression.values()) {
      for (int records = 1; records <= 3; records++) {
        var writer = new BatchWriter(compression, MAX_BYTES);
        // A batch is compressed only if that makes it smaller.
        byte[] value = new byte[compression == Compression.NONE ? 8 : 200];
        writer.tryAppend(1, new byte[1], value, List.of(new Header("h", new byte[1])));
        for (int i = 1; i < records; i++) {
          writer.tryAppend(i, null, null, List.of());
        }
        seeds.add(FuzzTarget.bytesOf(writer.build(1, (short) 0, 0)));
      }
    }
    return seeds;
  }

  @Override
  public boolean decode(byte[] input) throws InvalidBatchException {
    ByteBuffer batch = repair(input);
    List<RecordView> records = readOrNull(batch);
    BatchHeader header;
    try {
      header = BatchValidator.validate(batch, MAX_BYTES, BatchValidator.Limits.at(0));
    } catch (InvalidBatchException e) {
      return false;
    }
    assertThat(records).hasSize(header.recordCount());
    var indexed = new IndexedBatch(batch);
    for (RecordView record : records) {
      RecordCursor cursor = indexed.record(record.offset());
      List<Header> headers = new ArrayList<>();
      for (var each = cursor.headers(); each.next(); ) {
        headers.add(new Header(new String(copy(each.name()), UTF_8), copy(each.value())));
      }
      assertThat(
              new RecordView(
                  cursor.offset(),
                  cursor.timestamp(),
                  copy(cursor.key()),
                  copy(cursor.value()),
                  headers))
          .isEqualTo(record);
    }
    if (header.compression() == Compression.NONE) {
      assertThat(MemoryRecords.readableRecords(batch).records()).hasSameSizeAs(records);
    }
    return true;
  }

  private static byte[] copy(ByteBuffer field) {
    return field == null ? null : FuzzTarget.bytesOf(field);
  }

  /** Corrects the length and the checksum, which would otherwise stop almost every mutation. */
  private static ByteBuffer repair(byte[] input) {
    ByteBuffer batch = ByteBuffer.wrap(input);
    if (input.length >= BatchHeader.SIZE) {
      int start = BatchHeader.ATTRIBUTES_OFFSET;
      batch.putInt(BatchHeader.BATCH_LENGTH_OFFSET, input.length - BatchHeader.LOG_OVERHEAD);
      batch.putInt(BatchHeader.CRC_OFFSET, Crc32c.of(input, start, input.length - start));
    }
    return batch;
  }

  private static List<RecordView> readOrNull(ByteBuffer batch) {
    try {
      return BatchReader.records(batch, MAX_BYTES);
    } catch (InvalidBatchException e) {
      return null;
    }
  }

  /** Each of the three decoders may double a buffer up to the limit, and fields are copied. */
  @Override
  public long maxAllocatedBytes(byte[] input) {
    boolean compressed =
        input.length >= BatchHeader.SIZE
            && BatchHeader.read(ByteBuffer.wrap(input), 0).compression() != Compression.NONE;
    return compressed ? 4 * 3L * MAX_BYTES : (64 << 10) + 256L * input.length;
  }
}
