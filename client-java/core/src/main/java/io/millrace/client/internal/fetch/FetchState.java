package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.Prefetch;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The state of a {@link Fetcher} that the application's threads share with the event loops.
 *
 * <p>One lock guards all fields and cursors. Event loops take it, so it is never held while
 * decoding, sending or calling the application.
 */
final class FetchState {

  final ReentrantLock lock = new ReentrantLock();

  /** Signalled when records arrive, credit is released, a partition fails or the fetcher closes. */
  final Condition changed = lock.newCondition();

  final Prefetch prefetch;
  final ReadAhead readAhead;
  final Map<TopicPartition, Cursor> cursors = new LinkedHashMap<>();
  final Set<InFlightFetch> inFlight = Collections.newSetFromMap(new IdentityHashMap<>());

  /** The cursor whose first batch is being read outside the lock, or null. */
  @Nullable Cursor collecting;

  /** Unacknowledged records of partitions that have been removed. They still use credit. */
  long orphaned;

  /** Whether the last plan left out a partition that has used up its share. */
  boolean awaitingCredit;

  int expectedPartitions;
  long recordsLost;
  boolean woken;
  volatile boolean closed;
  private long turn;

  FetchState(Prefetch prefetch) {
    this.prefetch = prefetch;
    this.readAhead = new ReadAhead(prefetch);
  }

  <T> T withLock(Supplier<T> action) {
    lock.lock();
    try {
      return action.get();
    } finally {
      lock.unlock();
    }
  }

  /** Applies a change under the lock and wakes the waiting thread. */
  void update(Runnable change) {
    lock.lock();
    try {
      change.run();
      changed.signalAll();
    } finally {
      lock.unlock();
    }
  }

  long nextTurn() {
    return ++turn;
  }

  long unacknowledged() {
    long sum = orphaned;
    for (Cursor cursor : cursors.values()) {
      sum += cursor.unacknowledged;
    }
    return sum;
  }

  /** Returns true if every partition awaits a response, so that there is nothing to send. */
  boolean allFetching() {
    for (Cursor cursor : cursors.values()) {
      if (cursor.fetch == null) {
        return false;
      }
    }
    return true;
  }

  /** Limits paused partitions to half of the buffer, so that they cannot block the others. */
  void trimPausedBuffers() {
    long maxBytes = prefetch.bytes() / 2;
    List<Cursor> paused =
        cursors.values().stream().filter(c -> c.bufferedBytes > 0 && c.paused).toList();
    if (paused.stream().mapToLong(c -> c.bufferedBytes).sum() > maxBytes) {
      for (Cursor cursor : paused) {
        if (cursor != collecting) {
          cursor.trimBuffer(maxBytes / paused.size());
        }
      }
    }
  }

  void remove(Cursor cursor) {
    if (cursors.remove(cursor.partition, cursor)) {
      orphaned += cursor.unacknowledged;
      cursor.unacknowledged = 0;
      cursor.discardBuffer();
    }
  }

  void fail(Cursor cursor, MillraceException failure) {
    cursor.failure = failure;
    woken = true;
    changed.signalAll();
  }
}
