package io.millrace.broker.partition;

import java.util.Arrays;
import java.util.List;

/**
 * Computes how much a fetch may return: credit = limit - in flight.
 *
 * <p>The client reports both numbers in every request and the broker keeps no count, so a lost
 * response leaks no credit. Batches are never split. If the next batch is larger than the credit,
 * it is sent whole, and {@code deliverUpTo} tells the client how much of it to pass to the
 * application. Records are <em>in flight</em> from when the client receives them until it has
 * processed them.
 *
 * <p>Example with a limit of 10 and a batch that holds offsets 100 to 124:
 *
 * <pre>
 *   position  in flight  credit  sent             deliverUpTo
 *   100        4          6      the whole batch  100 + 6 = 106
 *   125       21        -11      nothing          125 - 21 + 10 = 114  (8 were processed)
 *   125        7          3      the next batch   125 + 3 = 128        (14 more were processed)
 * </pre>
 *
 * <p>A client that obeys {@code deliverUpTo} needs no accounting of its own, unless compaction has
 * left gaps in the offsets. The Java client shares one limit among several brokers, so it ignores
 * {@code deliverUpTo} and enforces the limit itself, in {@code FairCredit}.
 */
final class FetchCredit {

  private long records;
  private long bytes;

  FetchCredit(FetchParams params) {
    records = params.records().credit();
    bytes = params.bytes().credit();
  }

  boolean isAvailable() {
    return records > 0 && bytes > 0;
  }

  /** Returns how many records the partition may send, which can be zero or negative. */
  long recordsFor(FetchParams.Target target) {
    return Math.min(records, target.records().credit());
  }

  long bytes() {
    return bytes;
  }

  void consume(long sentRecords, long sentBytes) {
    records -= sentRecords;
    bytes -= sentBytes;
  }

  /**
   * Returns, for each partition, the offset up to which the client may pass already fetched records
   * to the application.
   *
   * <p>The broker cannot know how many in-flight records of the other partitions are already
   * delivered, so it assumes that all are. If that leaves nothing for any partition, the limit is
   * assigned in request order so that the client can make progress.
   */
  static long[] deliverUpTo(FetchParams params) {
    List<FetchParams.Target> targets = params.targets();
    long[] allowed = new long[targets.size()];
    for (int i = 0; i < allowed.length; i++) {
      FetchParams.Window own = targets.get(i).records();
      long others = Math.max(0, params.records().inFlight() - own.inFlight());
      allowed[i] = clamp(params.records().limit() - others, own);
    }
    if (Arrays.stream(allowed).allMatch(count -> count == 0)) {
      long remaining = params.records().limit();
      for (int i = 0; i < allowed.length; i++) {
        allowed[i] = clamp(remaining, targets.get(i).records());
        remaining -= allowed[i];
      }
    }
    long[] offsets = new long[allowed.length];
    Arrays.setAll(offsets, i -> firstInFlight(targets.get(i)) + allowed[i]);
    return offsets;
  }

  /** Returns the first in-flight offset, assuming that records are processed in order. */
  static long firstInFlight(FetchParams.Target target) {
    return Math.max(0, target.position() - target.records().inFlight());
  }

  private static long clamp(long records, FetchParams.Window own) {
    return Math.max(0, Math.min(records, Math.min(own.limit(), own.inFlight())));
  }
}
