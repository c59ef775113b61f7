package io.millrace.client.internal.fetch;

import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * What the application's thread and the event loops share of a reader.
 *
 * <p>Owns: the cursors and the list of fetches under way. Threads: all of it is guarded by the
 * lock, which is held for bookkeeping only, never while decoding or waiting for the network: event
 * loops take it too.
 */
final class FetchState {

  private static final Backoff BACKOFF = new Backoff(20, 500);

  final ReentrantLock lock = new ReentrantLock();

  /** Something arrived, failed or was closed. */
  final Condition changed = lock.newCondition();

  final Map<TopicPartition, Cursor> cursors = new LinkedHashMap<>();
  final Set<InFlightFetch> inFlight = new LinkedHashSet<>();

  /** Whose batches are read outside the lock at this moment; null = nobody's. */
  Cursor collecting;

  /** Records in hand of partitions that were taken away meanwhile. */
  long stray;

  /** Credit for records that are being handed over at this moment. */
  long reserved;

  long recordsLost;

  /** Somebody should look though no record is there: ends one {@link Fetcher#await}. */
  boolean woken;

  private volatile boolean closed;

  boolean isClosed() {
    return closed;
  }

  void close() {
    lock.lock();
    try {
      closed = true;
      cursors.clear();
      changed.signalAll();
    } finally {
      lock.unlock();
    }
  }

  List<Cursor> all() {
    lock.lock();
    try {
      return new ArrayList<>(cursors.values());
    } finally {
      lock.unlock();
    }
  }

  /** Records that the application has and has not processed; never more than the prefetch. */
  long inHand() {
    long sum = stray;
    for (Cursor cursor : cursors.values()) {
      sum += cursor.unacknowledged;
    }
    return sum;
  }

  /**
   * What waits here of partitions on hold may take so many bytes in all, so that there is always
   * room for the others. Beyond it each keeps an equal share: its oldest batches, which are the
   * first that are needed.
   */
  void trimPausedBuffers(long bytes, long nowNanos) {
    List<Cursor> onHold = new ArrayList<>();
    long sum = 0;
    for (Cursor cursor : cursors.values()) {
      if (cursor.bufferedBytes > 0 && cursor.isPaused(nowNanos)) {
        onHold.add(cursor);
        sum += cursor.bufferedBytes;
      }
    }
    if (sum <= bytes) {
      return;
    }
    for (Cursor cursor : onHold) {
      if (cursor != collecting) {
        cursor.keepOldest(bytes / onHold.size());
      }
    }
  }

  /** Null when the partition was sought or unassigned since that generation. */
  Cursor current(TopicPartition partition, int generation) {
    Cursor cursor = cursors.get(partition);
    return cursor == null || cursor.generation != generation ? null : cursor;
  }

  /** False when the partition was sought or unassigned meanwhile: the answer is stale. */
  boolean isCurrent(InFlightFetch call, InFlightFetch.Part part) {
    Cursor cursor = part.cursor();
    return cursor.fetch == call
        && cursor.generation == part.generation()
        && cursors.get(cursor.partition) == cursor;
  }

  void fail(Cursor cursor, MillraceException failure) {
    cursor.failure = failure;
    cursor.lastError = failure.getMessage();
    woken = true;
    changed.signalAll();
  }

  void retry(Cursor cursor, String trouble, int throttleMillis) {
    long wait =
        Math.max(BACKOFF.nanos(cursor.failures++), TimeUnit.MILLISECONDS.toNanos(throttleMillis));
    cursor.notBeforeNanos = Ticks.now() + wait;
    cursor.lastError = trouble;
    cursor.placeUnknown = false;
  }

  /** Broker id, NO_LEADER when unknown. */
  static int leader(Cursor cursor, ClusterView view) {
    TopicView topic = view.topic(cursor.partition.topic());
    return topic == null ? TopicView.NO_LEADER : topic.leader(cursor.partition.partition());
  }
}
