package io.millrace.broker.log;

import io.millrace.broker.io.ByteRange;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.Crc32c;
import java.nio.ByteBuffer;
import java.util.Random;

/** Creates batches with valid headers and checksums but random bodies. */
public final class TestBatches {

  private TestBatches() {}

  /** Creates a record batch of the given total size. */
  public static ByteBuffer records(int count, int totalBytes, long timestamp, long seed) {
    byte[] bytes = new byte[Math.max(totalBytes, BatchHeader.SIZE)];
    new Random(seed).nextBytes(bytes);
    ByteBuffer batch = ByteBuffer.wrap(bytes);
    batch.putLong(BatchHeader.BASE_OFFSET_OFFSET, 0);
    batch.putInt(BatchHeader.BATCH_LENGTH_OFFSET, bytes.length - BatchHeader.LOG_OVERHEAD);
    batch.putInt(BatchHeader.PARTITION_LEADER_EPOCH_OFFSET, -1);
    batch.put(BatchHeader.MAGIC_OFFSET, BatchHeader.MAGIC);
    batch.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) 0);
    batch.putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, count - 1);
    batch.putLong(BatchHeader.BASE_TIMESTAMP_OFFSET, timestamp);
    batch.putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, timestamp);
    batch.putLong(BatchHeader.PRODUCER_ID_OFFSET, BatchHeader.NO_PRODUCER_ID);
    batch.putShort(BatchHeader.PRODUCER_EPOCH_OFFSET, BatchHeader.NO_PRODUCER_EPOCH);
    batch.putInt(BatchHeader.BASE_SEQUENCE_OFFSET, BatchHeader.NO_SEQUENCE);
    batch.putInt(BatchHeader.RECORD_COUNT_OFFSET, count);
    return seal(batch);
  }

  /** Creates a control batch that is opaque to the log. */
  public static ByteBuffer control(int valueBytes, long seed) {
    byte[] value = new byte[valueBytes];
    new Random(seed).nextBytes(value);
    return ControlBatch.encode(ControlType.COMMIT.code(), value);
  }

  public static ByteBuffer time(long millis) {
    return ControlBatch.encode(
        ControlType.TIME, TimeEntry.newBuilder().setLogTimeMillis(millis).build());
  }

  private static ByteBuffer seal(ByteBuffer batch) {
    int from = BatchHeader.ATTRIBUTES_OFFSET;
    batch.putInt(BatchHeader.CRC_OFFSET, Crc32c.of(batch, from, batch.capacity() - from));
    return batch.clear();
  }

  /** Returns the expected stored form of a batch. */
  public static ByteBuffer stored(ByteBuffer batch, long baseOffset, long term) {
    ByteBuffer copy = ByteBuffer.allocate(batch.remaining()).put(batch.duplicate()).flip();
    BatchHeader.patch(copy, baseOffset, (int) term);
    return copy;
  }

  /** All bytes of a slice. */
  public static ByteBuffer bytesOf(FetchSlice slice) throws java.io.IOException {
    ByteBuffer all = ByteBuffer.allocate(slice.bytes());
    for (ByteRange region : slice.regions()) {
      ByteBuffer part = ByteBuffer.allocate(region.length());
      region.copyTo(part);
      all.put(part.flip());
    }
    return all.flip();
  }
}
