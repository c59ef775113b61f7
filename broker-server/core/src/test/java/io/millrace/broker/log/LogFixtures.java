package io.millrace.broker.log;

import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.nio.ByteBuffer;

/** Helpers for tests that use a {@link PartitionLog} without a replica. */
public final class LogFixtures {

  /** For a log whose owner stores no recovery point. */
  public static final LogListener NO_LISTENER =
      new LogListener() {
        @Override
        public void failed(String reason, Throwable cause) {}

        @Override
        public void lowerRecoveryPoint(RecoveryPoint point) {}
      };

  private LogFixtures() {}

  /** Returns a slice that omits no records, and whose only limit is its size. */
  public static FetchSlice slice(PartitionLog log, long offset, long endOffset, int maxBytes)
      throws IOException {
    var limits = new ReadLimits(Long.MAX_VALUE, maxBytes, maxBytes);
    return log.slice(offset, endOffset, AbortedOffsets.NONE, limits);
  }

  /** Returns the offset of the first record after an entry, or -1 if the entry is out of range. */
  public static long endOffsetAt(PartitionLog log, long index) throws IOException {
    if (index == log.firstIndex() - 1) {
      return log.logStartOffset();
    }
    ByteBuffer batch = log.read(index);
    return batch == null ? -1 : BatchHeader.nextOffset(batch, 0);
  }
}
