package io.millrace.queue.index;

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
public final class TestRecords {
  private TestRecords() {}

  /** A log that follows the changes of a list, in which a record's index is its offset. */
  public record Log(List<QueueRecord> records) implements DedupWindow.Log {
    @Override
    public long start() {
      return 0;
    }

    @Override
    public long stableEnd() {
      return records.size();
    }

    @Override
    public QueueRecord recordAt(long offset) {
      return records.get((int) offset);
    }

    @Override
    public long fingerprint(long offset) {
      return recordAt(offset).view().content().hashCode();
    }
  }

  public static RecordCursor at(long offset, long timestamp, byte[] key, List<Header> headers) {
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
