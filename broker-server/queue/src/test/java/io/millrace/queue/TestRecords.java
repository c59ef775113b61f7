package io.millrace.queue;

import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.IndexedBatch;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import java.nio.ByteBuffer;
import java.util.List;

/** Builds records as a queue reads them from the log. */
final class TestRecords {
  private TestRecords() {}

  static RecordCursor at(long offset, long timestamp, byte[] key, List<Header> headers) {
    var writer = new BatchWriter(Compression.NONE, BatchHeader.SIZE);
    writer.tryAppend(timestamp, key, null, headers);
    ByteBuffer batch = writer.build(-1, (short) -1, -1);
    BatchHeader.patch(batch, offset, 1);
    try {
      return new IndexedBatch(batch).record(offset);
    } catch (InvalidBatchException e) {
      throw new AssertionError(e);
    }
  }
}
