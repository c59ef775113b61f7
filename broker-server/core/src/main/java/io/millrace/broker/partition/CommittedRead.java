package io.millrace.broker.partition;

import io.millrace.broker.log.FetchSlice;
import io.millrace.protocol.message.OffsetRange;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a fetch has read from one partition. Without aborted transactions, that is a single run of
 * batches. With them, it is the runs in between:
 *
 * <pre>
 * offset    40 41 42 43 44 45 46 47
 * aborted          x  x        x  x
 * result    batches 40 to 41 and 44 to 45; aborted 42 to 43 and 46 to 47; next offset 48
 * </pre>
 *
 * <p>Aborted records do not count against the limits. Otherwise a long aborted run would fill every
 * response with nothing, and hide the records after it.
 *
 * @param slice the batches, or null if there are none
 * @param aborted the ranges that were left out
 * @param nextOffset where the reader continues
 */
record CommittedRead(@Nullable FetchSlice slice, List<OffsetRange> aborted, long nextOffset) {

  /** Each run costs an index lookup and a system call. */
  private static final int MAX_RUNS = 64;

  /** Reads consecutive batches. It may exceed the limits for the first, and is null without one. */
  interface RunReader {
    @Nullable FetchSlice read(long from, long end, long maxRecords, long maxBytes);
  }

  static CommittedRead of(
      RunReader log, AbortedOffsets aborted, long from, long end, long maxRecords, long maxBytes) {
    List<OffsetRange> skipped = new ArrayList<>(0);
    FetchSlice all = null;
    long position = from;
    long recordsLeft = maxRecords;
    long bytesLeft = maxBytes;
    for (int runs = 0; runs < MAX_RUNS && recordsLeft > 0 && bytesLeft > 0; runs++) {
      long runStart = Math.min(end, aborted.skip(position));
      if (runStart > position) {
        skipped.add(OffsetRange.newBuilder().setFirst(position).setEnd(runStart).build());
        position = runStart;
      }
      long runEnd = Math.min(end, aborted.next(position));
      FetchSlice run = position < end ? log.read(position, runEnd, recordsLeft, bytesLeft) : null;
      if (run == null) {
        break;
      }
      if (all != null && (run.bytes() > bytesLeft || run.records() > recordsLeft)) {
        run.release();
        break;
      }
      all = all == null ? run : all.concat(run);
      position = run.nextOffset();
      recordsLeft -= run.records();
      bytesLeft -= run.bytes();
      if (position != runEnd) {
        break; // At a limit, or in the compacted file, which has no aborted records.
      }
    }
    return new CommittedRead(all, skipped, position);
  }

  int bytes() {
    return slice == null ? 0 : slice.bytes();
  }

  /** Counts the records from the fetch position, which may be in the middle of the first batch. */
  long records(long position) {
    return slice == null ? 0 : Math.min(slice.records(), slice.nextOffset() - position);
  }

  void release() {
    if (slice != null) {
      slice.release();
    }
  }
}
