package io.millrace.tools.fault.torture.workload;

import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.BatchWriter;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.List;

/** Batches that are small on the wire, and extreme only after decompression. Thread-safe. */
public enum ExtremeBatch {
  /** One record with ten million headers. A broker must reject it. */
  TOO_MANY_HEADERS,
  /** A thousand records that each have as many headers as a broker accepts. */
  MANY_HEADERS,
  TINY_RECORDS,
  HUGE_KEY,
  HUGE_VALUE,
  HUGE_HEADER_NAME,
  /** The header is the priority, so a queue reads it and then dead-letters the record. */
  HUGE_HEADER_VALUE,
  /** A zstd frame for which a streaming decoder would allocate a window of 1 GiB. */
  HUGE_WINDOW;

  private static final int BYTES = (20 << 20) - 100;

  /** The position and value of the window descriptor; see RFC 8878 section 3.1.1.1.2. */
  private static final int WINDOW_POSITION = BatchHeader.SIZE + 5;

  private static final byte WINDOW_1_GIB = (byte) (20 << 3);

  /** Returns a new batch without a producer id. All its records have a key. */
  public ByteBuffer build(Compression codec, long timestampMillis) {
    byte[] key = new byte[this == HUGE_KEY ? BYTES : 1];
    byte[] value = new byte[this == HUGE_VALUE || this == HUGE_WINDOW ? BYTES : 0];
    var empty = new Header("", null);
    List<Header> headers =
        switch (this) {
          case TOO_MANY_HEADERS -> Collections.nCopies(BYTES / 2, empty);
          case MANY_HEADERS -> Collections.nCopies(BatchValidator.MAX_HEADERS, empty);
          case HUGE_HEADER_NAME -> List.of(new Header("x".repeat(BYTES), null));
          case HUGE_HEADER_VALUE -> List.of(new Header(QueueHeaders.PRIORITY, new byte[BYTES]));
          default -> List.of();
        };
    var writer = new BatchWriter(this == HUGE_WINDOW ? Compression.ZSTD : codec, BYTES);
    while (writer.tryAppend(timestampMillis, key, value, headers)) {
      // Fills the batch to its limit of bytes or records.
    }
    ByteBuffer batch = writer.build(-1, (short) -1, -1);
    if (this == HUGE_WINDOW) {
      BatchWriter.restamp(batch.put(WINDOW_POSITION, WINDOW_1_GIB), -1, (short) -1, -1);
    }
    return batch;
  }
}
