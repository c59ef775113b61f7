package io.millrace.client.internal.fetch;

import java.util.Arrays;
import java.util.Collection;

/**
 * Divides the prefetch limit among partitions. A delivered record uses one credit until it is
 * acknowledged. Four rules limit delivery:
 *
 * <ol>
 *   <li><b>Total.</b> Unacknowledged records never exceed the prefetch limit.
 *   <li><b>Share.</b> No partition gets more than its max-min fair share (Bertsekas and Gallager,
 *       <i>Data Networks</i>, section 6.5.2). Partitions that need less than an equal part get what
 *       they need, and the others split the rest.
 *   <li><b>Reserve.</b> Delivered records cannot be recalled, so an eighth of the limit is divided
 *       into a minimum for each partition. An idle partition can therefore start even if a stuck
 *       one has taken all it could.
 *   <li><b>Size.</b> Each partition has an equal part of half of the byte limit, and all share the
 *       other half. Otherwise, a thousand large records would fill the heap.
 * </ol>
 *
 * <p>Example with a limit of 1,000 and four partitions, each with a minimum of 31. While only A has
 * a backlog, it may take 1,000 - 3 * 31 = 907. Then B gets a backlog and C gets 100 records. The
 * share becomes (1,000 - 100) / 2 = 450. B and C start at once with 31 each, and they receive all
 * the credit that A releases until A is below 450.
 *
 * <p>An instance is a snapshot, created and used under the fetcher's lock.
 */
final class FairCredit {

  private static final int RESERVE_DIVISOR = 8;

  private final long share;
  private final long minimum;
  private final long maxReserve;
  private final long byteShare;
  private long freeBytes;
  private long free;
  private long unusedMinimums;

  FairCredit(FetchState state) {
    int limit = state.prefetch.records();
    Collection<Cursor> cursors = state.cursors.values();
    long[] demands = cursors.stream().mapToLong(Cursor::demand).filter(d -> d > 0).toArray();
    share = maxMinShare(limit, demands);
    free = limit - state.unacknowledged();

    int partitions = Math.max(1, Math.max(cursors.size(), state.expectedPartitions));
    maxReserve = limit / RESERVE_DIVISOR;
    minimum = Math.max(1, maxReserve / partitions);
    unusedMinimums = partitions * minimum;
    freeBytes = state.prefetch.bytes() / 2;
    byteShare = freeBytes / partitions;
    for (Cursor cursor : cursors) {
      freeBytes -= sharedBytes(cursor);
      unusedMinimums -= Math.min(minimum, cursor.unacknowledged);
    }
  }

  /** Satisfies the smallest demands first. Rounds up, so that no credit is left unused. */
  private static long maxMinShare(long limit, long[] demands) {
    Arrays.sort(demands);
    long remaining = limit;
    for (int i = 0; i < demands.length - 1; i++) {
      int competing = demands.length - i;
      long equalPart = (remaining + competing - 1) / competing;
      if (demands[i] >= equalPart) {
        return equalPart;
      }
      remaining -= demands[i];
    }
    return remaining;
  }

  /** Returns the fair share of one partition, in records. It is at least 1. */
  long share() {
    return share;
  }

  /** Returns how many more records the partition may deliver. */
  int availableTo(Cursor cursor) {
    if (!hasBytesFor(cursor)) {
      return 0;
    }
    long unreserved = Math.max(0, free - Math.min(unusedMinimums, maxReserve));
    long allowed = Math.min(free, unusedMinimum(cursor) + unreserved);
    return (int) Math.max(0, Math.min(allowed, share - cursor.unacknowledged));
  }

  /** Returns whether the partition may deliver another batch, of any size. */
  boolean hasBytesFor(Cursor cursor) {
    return freeBytes > 0 || cursor.unacknowledgedBytes <= byteShare;
  }

  void chargeBytes(Cursor cursor, long bytes) {
    freeBytes += sharedBytes(cursor);
    cursor.unacknowledgedBytes += bytes;
    freeBytes -= sharedBytes(cursor);
  }

  private long sharedBytes(Cursor cursor) {
    return Math.max(0, cursor.unacknowledgedBytes - byteShare);
  }

  /** Charges delivered records to the partition. */
  void charge(Cursor cursor, int records) {
    unusedMinimums -= Math.min(records, unusedMinimum(cursor));
    free -= records;
    cursor.unacknowledged += records;
  }

  private long unusedMinimum(Cursor cursor) {
    return Math.max(0, minimum - cursor.unacknowledged);
  }
}
