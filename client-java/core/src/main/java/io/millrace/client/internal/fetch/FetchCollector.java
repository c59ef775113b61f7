package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decodes buffered batches and delivers as many records as {@link FairCredit} allows. The partition
 * with the fewest unacknowledged records goes first, and equal partitions take turns. {@link
 * DecodeBudget} limits the decoded records that remain.
 *
 * <p>Used by one thread at a time. Decoding and filtering happen outside the fetcher's lock.
 */
final class FetchCollector {

  private static final Logger LOG = LoggerFactory.getLogger(FetchCollector.class);

  /** A corrupt batch is fetched this many times before it is reported to the application. */
  private static final int MAX_DECODE_ATTEMPTS = 3;

  private static final Comparator<Cursor> DELIVERY_ORDER =
      Comparator.<Cursor>comparingLong(cursor -> cursor.unacknowledged)
          .thenComparingLong(cursor -> cursor.lastDeliveryTurn);

  private final FetchState state;
  private final ReaderConfig config;
  private final DecodeBudget budget;

  FetchCollector(FetchState state, ReaderConfig config) {
    this.state = state;
    this.config = config;
    this.budget = new DecodeBudget(state);
  }

  /** Returns the time until {@link #collect} can serve a waiting partition. Requires the lock. */
  long nanosUntilRoom(long nowNanos) {
    return budget.nanosUntilRoom(nowNanos);
  }

  /** Returns true if {@link #collect} has records and credit. Requires the lock. */
  boolean hasDeliverableRecords() {
    if (state.cursors.values().stream().noneMatch(Cursor::canDeliver)) {
      return false;
    }
    FairCredit credit = new FairCredit(state);
    return state.cursors.values().stream()
        .anyMatch(cursor -> cursor.canDeliver() && credit.availableTo(cursor) > 0);
  }

  /** Must be called with the lock held exactly once. Releases it while reading each batch. */
  List<Fetcher.Delivery> collect(int maxRecords, long nowNanos) {
    boolean othersWait = !decodeWaiting(nowNanos);
    List<Cursor> ready =
        state.cursors.values().stream().filter(Cursor::canDeliver).sorted(DELIVERY_ORDER).toList();
    if (ready.isEmpty()) {
      return List.of();
    }
    FairCredit credit = new FairCredit(state);
    List<Fetcher.Delivery> out = new ArrayList<>();
    long free = Math.min(maxRecords, state.prefetch.records() - state.unacknowledged());
    long room = budget.room();
    for (Cursor cursor : ready) {
      int limit = (int) Math.min(free, out.size() + credit.availableTo(cursor));
      while (out.size() < limit && cursor.canDeliver() && credit.hasBytesFor(cursor)) {
        if (cursor.decoded() == null && (othersWait || room < 0)) {
          cursor.waitingTurn = state.nextTurn();
        } else {
          room += cursor.decodedBytes();
          collectFirstBatch(cursor, credit, limit, out, nowNanos);
          room -= cursor.decodedBytes();
        }
      }
    }
    Collection<Cursor> cursors = state.cursors.values();
    boolean expectsMore =
        cursors.stream()
            .anyMatch(each -> each.demand() > each.unacknowledged && credit.availableTo(each) > 0);
    cursors.forEach(each -> each.outOfCredit = !expectsMore && credit.availableTo(each) == 0);
    return out;
  }

  /**
   * Decodes a batch for each waiting partition while there is room, and returns whether none is
   * left. This needs no credit, or a partition with a stuck record could miss every turn.
   */
  private boolean decodeWaiting(long nowNanos) {
    for (Cursor cursor : budget.waiting()) {
      if (!budget.makeRoom(nowNanos)) {
        return false;
      }
      cursor.waitingTurn = 0;
      if (cursor.canDeliver() && readFirstBatch(cursor, nowNanos, records -> false)) {
        cursor.advance();
      }
    }
    return true;
  }

  private void collectFirstBatch(
      Cursor cursor, FairCredit credit, int limit, List<Fetcher.Delivery> out, long nowNanos) {
    Fetcher.Handle handle = cursor.handle;
    int sizeBefore = out.size();
    if (!readFirstBatch(
        cursor,
        nowNanos,
        records -> handle.filter().checkBatch(() -> filter(handle, records, limit, out)))) {
      state.orphaned += out.size() - sizeBefore;
      return;
    }
    credit.charge(cursor, out.size() - sizeBefore);
    for (int i = sizeBefore; i < out.size(); i++) {
      credit.chargeBytes(cursor, Fetcher.sizeOf(out.get(i).record()));
    }
    cursor.lastDeliveryTurn = state.nextTurn();
    cursor.advance();
  }

  /**
   * Decodes the first batch if necessary and passes it to {@code reader}, both without the lock.
   *
   * @param reader returns whether to pause the partition
   * @return false if the batch is unreadable, or the partition was removed in the meantime
   */
  private boolean readFirstBatch(Cursor cursor, long nowNanos, Predicate<DecodedBatch> reader) {
    Cursor.Batch batch = cursor.batches.getFirst();
    int generation = cursor.generation;
    long position = cursor.position;
    boolean pause;
    try {
      state.collecting = cursor;
      state.lock.unlock();
      try {
        if (batch.decoded == null) {
          batch.decoded = new DecodedBatch(decode(batch, position), position, nowNanos);
        }
        pause = reader.test(batch.decoded);
      } finally {
        state.lock.lock();
        state.collecting = null;
      }
    } catch (InvalidBatchException e) {
      onUnreadable(cursor, batch, e);
      return false;
    } catch (MillraceException e) {
      // The codec's library is unavailable, so fetching again cannot help.
      state.fail(cursor, e);
      return false;
    }
    if (cursor.generation != generation) {
      return false;
    }
    cursor.paused |= pause;
    return true;
  }

  private List<RecordView> decode(Cursor.Batch batch, long position) throws InvalidBatchException {
    return config.wholeBatches()
        ? List.of(BatchReader.undecoded(batch.bytes, Math.max(position, batch.baseOffset)))
        : BatchReader.records(batch.bytes.duplicate(), config.maxDecompressedBytes());
  }

  /** Returns whether the filter has paused the partition. */
  private static boolean filter(
      Fetcher.Handle handle, DecodedBatch records, int limit, List<Fetcher.Delivery> out) {
    while (out.size() < limit && !records.isEmpty()) {
      RecordView record = records.first();
      Fetcher.Verdict verdict = handle.filter().check(record);
      if (verdict == Fetcher.Verdict.DELIVER) {
        out.add(new Fetcher.Delivery(handle, Fetcher.toConsumerRecord(handle.partition(), record)));
      } else if (verdict == Fetcher.Verdict.PAUSE) {
        return true;
      }
      records.removeFirst();
    }
    return false;
  }

  /** Fetching again cures corruption in transit or on the disk of a single replica. */
  private void onUnreadable(Cursor cursor, Cursor.Batch batch, InvalidBatchException e) {
    int attempt = cursor.unreadableOffset == batch.baseOffset ? cursor.unreadableAttempts + 1 : 1;
    cursor.unreadableAttempts = attempt;
    cursor.unreadableOffset = batch.baseOffset;
    LOG.warn(
        "Failed to decode the batch at offset {} of {} (attempt {}): {}",
        batch.baseOffset,
        cursor.partition,
        attempt,
        e.getMessage());
    cursor.discardBuffer();
    if (attempt >= MAX_DECODE_ATTEMPTS || e.code() == ErrorCode.UNREADABLE_BATCH) {
      state.fail(
          cursor,
          new UnreadableBatchException(cursor.partition, batch.baseOffset, batch.nextOffset, e));
    }
  }
}
