package io.millrace.broker.partition.read;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.FetchSlice;
import io.millrace.protocol.message.OffsetRange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a {@link PartitionReader} has found. Its owner must release the slice exactly once.
 *
 * @param status OK if the position is valid
 * @param slice the batches, or null if there are none
 * @param skipped the aborted records that were left out
 * @param nextOffset where the consumer continues. After an error it is -1, unless retention or
 *     truncation has removed the position.
 * @param hasMore whether the consumer could already read on from there
 */
public record ReadResult(
    Status status,
    @Nullable FetchSlice slice,
    List<OffsetRange> skipped,
    long nextOffset,
    boolean hasMore) {

  public static ReadResult empty(long position, boolean hasMore) {
    return new ReadResult(Status.OK, null, List.of(), position, hasMore);
  }

  public static ReadResult failed(Failure error) {
    return failed(error, -1);
  }

  static ReadResult failed(Failure error, long nextOffset) {
    return new ReadResult(error, null, List.of(), nextOffset, false);
  }

  public int bytes() {
    return slice == null ? 0 : slice.bytes();
  }

  public long heapBytes() {
    return slice == null ? 0 : slice.heapBytes();
  }

  /** Counts the records from the position, which may be in the middle of the first batch. */
  public long recordsFrom(long position) {
    return slice == null ? 0 : Math.min(slice.records(), slice.nextOffset() - position);
  }

  public void release() {
    if (slice != null) {
      slice.release();
    }
  }
}
