package io.millrace.client.internal.fetch;

import io.millrace.protocol.batch.RecordView;
import java.util.ArrayDeque;
import java.util.List;

/** The undelivered records of a batch, and their heap usage. Used only by the collecting thread. */
final class DecodedBatch {

  /** The approximate heap usage of a record without its key, value and headers. */
  private static final int RECORD_BYTES = 80;

  final long decodedNanos;
  private ArrayDeque<RecordView> records;
  private long bytes;
  private boolean started;

  /** How many records {@link #truncate} has dropped, and the offset of the first one. */
  private int dropped;

  private long firstDropped;

  /** Keeps the records from {@code position} on. */
  DecodedBatch(List<RecordView> all, long position, long nowNanos) {
    decodedNanos = nowNanos;
    records = new ArrayDeque<>(all.size());
    for (RecordView record : all) {
      if (record.offset() >= position) {
        records.addLast(record);
        bytes += sizeOf(record);
      }
    }
  }

  private static long sizeOf(RecordView record) {
    return RECORD_BYTES + Fetcher.sizeOf(record.key(), record.value(), record.headers());
  }

  long bytes() {
    return bytes;
  }

  boolean isEmpty() {
    return records.isEmpty();
  }

  /** Returns whether a record has been removed since the batch was decoded. */
  boolean isStarted() {
    return started;
  }

  RecordView first() {
    return records.getFirst();
  }

  void removeFirst() {
    bytes -= sizeOf(records.removeFirst());
    started = true;
  }

  /** Returns the number of undelivered records, including the dropped ones. */
  int undelivered() {
    return records.size() + dropped;
  }

  /** Returns the offset of the first undelivered record, which may have been dropped. */
  long nextOffset() {
    return records.isEmpty() ? firstDropped : first().offset();
  }

  /** Drops the last records until at most {@code maxBytes} remain. */
  void truncate(long maxBytes) {
    while (bytes > maxBytes) {
      RecordView last = records.removeLast();
      bytes -= sizeOf(last);
      firstDropped = last.offset();
      dropped++;
    }
    records = new ArrayDeque<>(records); // A deque never shrinks its array.
  }
}
