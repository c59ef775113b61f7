package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes records out of the fetched batches for one poll: decodes, checks, skips what is below the
 * position, stops at what is kept back.
 *
 * <p>Threads: the application's. Decoding happens outside the reader's lock.
 *
 * <p>Errors: where decoding fails for want of memory or of a codec's library, that is thrown, and
 * the batch is decoded again by the next call. What was taken before it is handed over first.
 */
final class FetchCollector {

  private static final Logger LOG = LoggerFactory.getLogger(FetchCollector.class);

  /** An unreadable batch is fetched so often before it is reported. */
  private static final int BAD_BATCH_TRIES = 3;

  private final ReaderConfig config;
  private final FetchState state;
  private final Runnable pump;
  private int next;

  /** Of a batch that could not be decoded, and not thrown yet; null = none. */
  private Throwable failure;

  FetchCollector(ReaderConfig config, FetchState state, Runnable pump) {
    this.config = config;
    this.state = state;
    this.pump = pump;
  }

  /** Takes what is handed over, on the caller's thread. */
  interface Sink {
    void take(Cursor cursor, ConsumerRecord<byte[], byte[]> record);
  }

  /**
   * From each partition in turn, beginning behind the one that gave records last.
   *
   * @return how many records were handed over, at most {@code most}
   */
  int collect(int most, Sink sink) {
    throwFailure();
    List<Cursor> cursors = state.all();
    if (cursors.isEmpty()) {
      return 0;
    }
    int taken = 0;
    int first = next % cursors.size();
    for (int i = 0; i < cursors.size() && taken < most; i++) {
      int at = (first + i) % cursors.size();
      int before = taken;
      taken += collect(cursors.get(at), most - taken, sink);
      next = taken > before ? at + 1 : next;
    }
    state.lock.lock();
    try {
      state.collecting = null;
    } finally {
      state.lock.unlock();
    }
    if (taken == 0) {
      throwFailure();
    }
    return taken;
  }

  private void throwFailure() {
    Throwable thrown = failure;
    failure = null;
    if (thrown instanceof Error error) {
      throw error;
    }
    if (thrown != null) {
      throw (RuntimeException) thrown;
    }
  }

  private int collect(Cursor cursor, int most, Sink sink) {
    Pass pass = new Pass(cursor, sink);
    state.lock.lock();
    try {
      if (!cursor.isReady(Ticks.now())) {
        return 0;
      }
      state.collecting = cursor;
      pass.limit = cursor.deliverUpTo;
      pass.handed = cursor.position;
      pass.generation = cursor.generation;
      pass.room = cursor.cap == 0 ? most : (int) Math.min(most, cursor.cap - cursor.unacknowledged);
    } finally {
      state.lock.unlock();
    }
    while (pass.room > pass.taken && pass.handed < pass.limit) {
      Cursor.Decoded decoded = decoded(cursor);
      if (decoded == null) {
        break;
      }
      int before = pass.taken;
      pass.handOver(decoded);
      boolean exhausted = decoded.next == decoded.records.size();
      if (!noted(pass, decoded, exhausted, pass.taken - before) || !exhausted) {
        break;
      }
    }
    return pass.taken;
  }

  /** False when the partition was sought, taken away or held meanwhile. */
  private boolean noted(Pass pass, Cursor.Decoded decoded, boolean exhausted, int taken) {
    Cursor cursor = pass.cursor;
    state.lock.lock();
    try {
      if (cursor.generation != pass.generation || state.cursors.get(cursor.partition) != cursor) {
        state.stray += cursor.gate == null ? 0 : taken;
        return false;
      }
      if (exhausted) {
        pass.handed = Math.max(pass.handed, decoded.chunk.nextOffset());
        cursor.batches.pollFirst();
        cursor.bufferedBytes -= decoded.chunk.bytes();
        cursor.current = null;
      }
      cursor.position = pass.handed;
      cursor.unacknowledged += taken;
      if (pass.holdUntilNanos != 0) {
        cursor.pause(pass.holdUntilNanos);
        return false;
      }
      return true;
    } finally {
      state.lock.unlock();
    }
  }

  /** One look at one partition. */
  private static final class Pass {
    private final Cursor cursor;
    private final Sink sink;
    private long limit;
    private long handed;
    private int generation;
    private int room;
    private int taken;
    private long holdUntilNanos;

    Pass(Cursor cursor, Sink sink) {
      this.cursor = cursor;
      this.sink = sink;
    }

    void handOver(Cursor.Decoded decoded) {
      List<RecordView> records = decoded.records;
      while (decoded.next < records.size() && taken < room) {
        RecordView record = records.get(decoded.next);
        if (record.offset() >= limit) {
          // Also where offsets before it are missing: what comes next is kept back.
          handed = limit;
          return;
        }
        if (record.offset() >= handed) {
          long verdict = cursor.gate == null ? Fetcher.Filter.DELIVER : cursor.gate.check(record);
          if (verdict > 0) {
            holdUntilNanos = verdict;
            return;
          }
          if (verdict == Fetcher.Filter.DELIVER) {
            sink.take(cursor, received(record));
            taken++;
          }
          handed = record.offset() + 1;
        }
        decoded.next++;
      }
    }

    private ConsumerRecord<byte[], byte[]> received(RecordView record) {
      return new ConsumerRecord<>(
          cursor.partition.topic(),
          cursor.partition.partition(),
          record.offset(),
          record.timestamp(),
          record.key(),
          record.value(),
          record.headers());
    }
  }

  /** The batch to hand over from; null when there is none, or it cannot be read. */
  private Cursor.Decoded decoded(Cursor cursor) {
    if (cursor.current != null) {
      return cursor.current;
    }
    Cursor.Batch chunk;
    state.lock.lock();
    try {
      chunk = cursor.batches.peekFirst();
    } finally {
      state.lock.unlock();
    }
    if (chunk == null) {
      return null;
    }
    try {
      List<RecordView> records =
          BatchReader.records(chunk.batch().duplicate(), config.maxDecompressedBytes());
      cursor.current = new Cursor.Decoded(chunk, records);
      return cursor.current;
    } catch (InvalidBatchException e) {
      unreadable(cursor, chunk, e);
      return null;
    } catch (RuntimeException | Error e) {
      // Thrown here it would take along the records that this call has taken already.
      failure = e;
      return null;
    }
  }

  /** Damage on the way or on one replica's disk is gone after another fetch. */
  private void unreadable(Cursor cursor, Cursor.Batch chunk, InvalidBatchException e) {
    state.lock.lock();
    try {
      cursor.unreadableAttempts =
          cursor.unreadableOffset == chunk.baseOffset() ? cursor.unreadableAttempts + 1 : 1;
      cursor.unreadableOffset = chunk.baseOffset();
      LOG.warn(
          "batch at {} of {} cannot be read (try {}): {}",
          chunk.baseOffset(),
          cursor.partition,
          cursor.unreadableAttempts,
          e.getMessage());
      cursor.fetchAgain();
      if (cursor.unreadableAttempts >= BAD_BATCH_TRIES || e.code() == ErrorCode.UNREADABLE_BATCH) {
        state.fail(
            cursor,
            new UnreadableBatchException(
                cursor.partition, chunk.baseOffset(), chunk.nextOffset(), e));
      }
    } finally {
      state.lock.unlock();
    }
    pump.run();
  }
}
