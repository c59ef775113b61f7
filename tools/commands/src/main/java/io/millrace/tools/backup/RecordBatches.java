package io.millrace.tools.backup;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.tools.cli.CommandException;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;

/**
 * Builds the content of a record file: batches in the log's own format, compressed with zstd, in
 * which each record has its original offset. Not thread-safe.
 */
final class RecordBatches {

  private static final int BATCH_BYTES = 1 << 20;

  /** Above the largest record that a broker accepts. */
  private static final int MAX_DECOMPRESSED_BYTES = 64 << 20;

  private final ByteArrayOutputStream closed = new ByteArrayOutputStream();
  private BatchWriter open;
  private long baseOffset;

  /** Adds a record. Offsets must ascend. */
  void add(ConsumerRecord<byte[], byte[]> record) {
    boolean follows = open != null && record.offset() == baseOffset + open.recordCount();
    if (!follows || !tryAppend(record)) {
      closeBatch();
      open = new BatchWriter(Compression.ZSTD, BATCH_BYTES);
      baseOffset = record.offset();
      tryAppend(record); // The first record always fits.
    }
  }

  private boolean tryAppend(ConsumerRecord<byte[], byte[]> record) {
    return open.tryAppend(record.timestampMillis(), record.key(), record.value(), record.headers());
  }

  private void closeBatch() {
    if (open != null) {
      // There is no producer. A batch begins with its base offset, which its CRC does not cover.
      ByteBuffer batch = open.build(-1, (short) -1, -1).putLong(0, baseOffset);
      closed.write(batch.array(), 0, batch.limit());
      open = null;
    }
  }

  /** Returns the size in bytes, without the last batch. */
  int size() {
    return closed.size();
  }

  /** Returns the content, and starts on the next file. */
  byte[] take() {
    closeBatch();
    byte[] content = closed.toByteArray();
    closed.reset();
    return content;
  }

  /** Splits the verified content of a file into batches, which are decoded one at a time. */
  static List<ByteBuffer> split(byte[] content) {
    return BatchReader.split(ByteBuffer.wrap(content));
  }

  static List<RecordView> decode(ByteBuffer batch, Path file) {
    try {
      return BatchReader.records(batch, MAX_DECOMPRESSED_BYTES);
    } catch (InvalidBatchException e) {
      throw new CommandException(file + " is damaged: " + e.getMessage(), e);
    }
  }

  /** Returns a record in the form in which it can be compared with a decoded one. */
  static RecordView view(ConsumerRecord<byte[], byte[]> record, long offset) {
    return new RecordView(
        offset, record.timestampMillis(), record.key(), record.value(), record.headers());
  }
}
