package io.millrace.client.internal.fetch;

import static java.util.Objects.requireNonNull;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Limits the records that are decoded but not yet delivered to the prefetch limit in bytes, plus
 * one batch. A batch is decoded whole, but credit lets its partition deliver only a few records at
 * a time. Without a limit, 250 partitions would each keep a batch of 1 MB that was fetched as 10
 * KB.
 *
 * <ol>
 *   <li>A batch is decoded only while the decoded records are within the limit. Otherwise its
 *       partition waits in line, and leaves its share of the credit to the others.
 *   <li>A partition that has held a batch for a second makes room for those that wait. It keeps an
 *       equal part of half of the limit, and decodes the batch again when it has delivered that. So
 *       a slow, stuck or paused partition cannot block the others.
 * </ol>
 *
 * <p>A consumer that processes the limit within a second decodes each batch once. In the worst
 * case, a slower one decodes a batch once for each equal part in it, but at most once a second.
 * That is 16 times for the 250 partitions and the default limit.
 *
 * <p>Used by the collecting thread, under the fetcher's lock.
 */
final class DecodeBudget {

  static final long HOLD_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final FetchState state;

  DecodeBudget(FetchState state) {
    this.state = state;
  }

  /** Returns the bytes that are left. A batch of any size may be decoded unless it is negative. */
  long room() {
    long room = state.prefetch.bytes();
    for (Cursor cursor : state.cursors.values()) {
      room -= cursor.decodedBytes();
    }
    return room;
  }

  /** Returns the partitions that wait for room, in the order of their arrival. */
  List<Cursor> waiting() {
    return state.cursors.values().stream()
        .filter(Cursor::isWaitingForRoom)
        .sorted(Comparator.comparingLong(cursor -> cursor.waitingTurn))
        .toList();
  }

  /** Truncates the batches that have been held long enough until there is room, if possible. */
  boolean makeRoom(long nowNanos) {
    while (room() < 0) {
      Cursor holder = oldestHolder().orElse(null);
      if (holder == null || expiryNanos(holder) > nowNanos) {
        return false;
      }
      requireNonNull(holder.decoded()).truncate(equalPart());
      holder.advance();
    }
    return true;
  }

  /** Returns the time until a waiting partition can get room, or {@code Long.MAX_VALUE}. */
  long nanosUntilRoom(long nowNanos) {
    if (state.cursors.values().stream().noneMatch(Cursor::isWaitingForRoom)) {
      return Long.MAX_VALUE;
    }
    if (room() >= 0) {
      return 0;
    }
    return oldestHolder()
        .map(holder -> Math.max(0, expiryNanos(holder) - nowNanos))
        .orElse(Long.MAX_VALUE);
  }

  private Optional<Cursor> oldestHolder() {
    long part = equalPart();
    return state.cursors.values().stream()
        .filter(cursor -> cursor.decodedBytes() > part && !awaitsFirstCredit(cursor))
        .min(Comparator.comparingLong(DecodeBudget::expiryNanos));
  }

  /**
   * Such a partition keeps its batch, or it could lose it every time before it has delivered a
   * record. That blocks nobody: it holds no credit, so it can deliver whenever any partition can.
   */
  private static boolean awaitsFirstCredit(Cursor cursor) {
    return cursor.isActive()
        && !requireNonNull(cursor.decoded()).isStarted()
        && cursor.unacknowledged == 0
        && cursor.unacknowledgedBytes == 0;
  }

  private long equalPart() {
    return state.prefetch.bytes() / 2 / state.cursors.size();
  }

  private static long expiryNanos(Cursor holder) {
    return requireNonNull(holder.decoded()).decodedNanos + HOLD_NANOS;
  }
}
