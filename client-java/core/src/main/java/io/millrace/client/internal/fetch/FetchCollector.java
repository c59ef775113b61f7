package io.millrace.client.internal.fetch;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decodes buffered batches and delivers as many records as {@link FairCredit} allows. The partition
 * with the fewest unacknowledged records goes first, and equal partitions take turns.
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

  FetchCollector(FetchState state, ReaderConfig config) {
    this.state = state;
    this.config = config;
  }

  /** Returns true if {@link #collect} would make progress. Requires the lock. */
  boolean hasDeliverableRecords() {
    if (state.cursors.values().stream().noneMatch(Cursor::canDeliver)) {
      return false;
    }
    FairCredit credit = new FairCredit(state);
    return state.cursors.values().stream()
        .anyMatch(cursor -> cursor.canDeliver() && credit.availableTo(cursor) > 0);
  }

  /** Must be called with the lock held exactly once. Releases it while reading each batch. */
  List<Fetcher.Delivery> collect(int maxRecords) {
    List<Cursor> ready =
        state.cursors.values().stream().filter(Cursor::canDeliver).sorted(DELIVERY_ORDER).toList();
    if (ready.isEmpty()) {
      return List.of();
    }
    FairCredit credit = new FairCredit(state);
    List<Fetcher.Delivery> out = new ArrayList<>();
    long free = Math.min(maxRecords, state.prefetch.records() - state.unacknowledged());
    try {
      for (Cursor cursor : ready) {
        int limit = (int) Math.min(free, out.size() + credit.availableTo(cursor));
        state.collecting = cursor;
        while (out.size() < limit && cursor.canDeliver() && credit.hasBytesFor(cursor)) {
          collectFirstBatch(cursor, credit, limit, out);
        }
      }
    } finally {
      state.collecting = null;
    }
    Collection<Cursor> cursors = state.cursors.values();
    boolean expectsMore =
        cursors.stream()
            .anyMatch(each -> each.demand() > each.unacknowledged && credit.availableTo(each) > 0);
    cursors.forEach(each -> each.outOfCredit = !expectsMore && credit.availableTo(each) == 0);
    return out;
  }

  private void collectFirstBatch(
      Cursor cursor, FairCredit credit, int limit, List<Fetcher.Delivery> out) {
    Cursor.Batch batch = cursor.batches.getFirst();
    int generation = cursor.generation;
    int sizeBefore = out.size();
    boolean pause;
    try {
      pause = readUnlocked(cursor.handle, batch, cursor.position, limit, out);
    } catch (InvalidBatchException e) {
      onUnreadable(cursor, batch, e);
      return;
    } catch (MillraceException e) {
      // The codec's library is unavailable, so fetching again cannot help.
      state.fail(cursor, e);
      return;
    }
    if (cursor.generation != generation) {
      // The partition was removed while the lock was released.
      state.orphaned += out.size() - sizeBefore;
      return;
    }
    credit.charge(cursor, out.size() - sizeBefore);
    for (int i = sizeBefore; i < out.size(); i++) {
      credit.chargeBytes(cursor, Fetcher.sizeOf(out.get(i).record()));
    }
    cursor.lastDeliveryTurn = state.nextTurn();
    cursor.paused |= pause;
    cursor.setRemaining(batch, requireNonNull(batch.records).size());
    if (batch.records.isEmpty()) {
      cursor.position = batch.nextOffset;
      cursor.bufferedBytes -= cursor.batches.removeFirst().bytes.remaining();
    } else {
      cursor.position = batch.records.getFirst().offset();
    }
  }

  /** Returns whether the filter has paused the partition. */
  private boolean readUnlocked(
      Fetcher.Handle handle,
      Cursor.Batch batch,
      long position,
      int limit,
      List<Fetcher.Delivery> out)
      throws InvalidBatchException {
    state.lock.unlock();
    try {
      if (batch.records == null) {
        batch.records =
            new ArrayDeque<>(
                config.wholeBatches()
                    ? List.of(
                        BatchReader.undecoded(batch.bytes, Math.max(position, batch.baseOffset)))
                    : BatchReader.records(batch.bytes.duplicate(), config.maxDecompressedBytes()));
      }
      return handle
          .filter()
          .checkBatch(() -> filter(handle, requireNonNull(batch.records), position, limit, out));
    } finally {
      state.lock.lock();
    }
  }

  private static boolean filter(
      Fetcher.Handle handle,
      ArrayDeque<RecordView> records,
      long position,
      int limit,
      List<Fetcher.Delivery> out) {
    while (out.size() < limit && !records.isEmpty()) {
      RecordView record = records.getFirst();
      Fetcher.Verdict verdict =
          record.offset() < position ? Fetcher.Verdict.SKIP : handle.filter().check(record);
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
