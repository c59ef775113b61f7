package io.millrace.queue.index;

import static java.util.Objects.requireNonNull;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * A priority queue of (time, offset) pairs on disk. Times must not be negative. Not thread-safe.
 */
final class TimerTable implements AutoCloseable {

  private static final int TIMERS_PER_ROW = 32;
  private static final int ROWS_PER_POLL = 512;
  private static final long[] NEVER = {Long.MAX_VALUE, 0};

  private final IndexStore.Table rows;

  /** No row is below this key. Seeking from the table's start would step over every deleted row. */
  private long[] lowerBound = NEVER;

  TimerTable(IndexStore store) {
    rows = store.newTable();
  }

  /** Adds a timer in a row of its own, so that it can be removed. */
  void add(long time, long offset) {
    putRow(new long[] {time, offset});
  }

  void remove(long time, long offset) {
    rows.delete(time, offset);
  }

  /** Adds (time, offset) pairs that cannot be removed. Sharing rows saves most of the writes. */
  void addAll(List<long[]> timers) {
    long[] sorted = timers.stream().sorted(Arrays::compare).flatMapToLong(Arrays::stream).toArray();
    for (int i = 0; i < sorted.length; i += 2 * TIMERS_PER_ROW) {
      putRow(Arrays.copyOfRange(sorted, i, Math.min(sorted.length, i + 2 * TIMERS_PER_ROW)));
    }
  }

  /** Stores ascending pairs under the first of them. */
  private void putRow(long[] pairs) {
    long[] key = Arrays.copyOf(pairs, 2);
    rows.put(key, pairs);
    if (Arrays.compare(key, lowerBound) < 0) {
      lowerBound = key;
    }
  }

  /** Returns a time before which no timer is due. */
  long nextTime() {
    return lowerBound[0];
  }

  /** Removes a bounded number of the timers that are due, and returns their offsets. */
  List<Long> poll(long now) {
    if (nextTime() > now) {
      return List.of();
    }
    List<long[]> keys = rows.keys(lowerBound, key -> key[0] <= now, ROWS_PER_POLL);
    boolean more =
        keys.size() == ROWS_PER_POLL || (!keys.isEmpty() && keys.get(keys.size() - 1)[0] > now);
    lowerBound = more ? keys.remove(keys.size() - 1) : NEVER;
    List<Long> due = new ArrayList<>();
    for (long[] key : keys) {
      long[] pairs = rows.get(key);
      rows.delete(key);
      int next = 0;
      for (; next < requireNonNull(pairs).length && pairs[next] <= now; next += 2) {
        due.add(pairs[next + 1]);
      }
      if (next < pairs.length) {
        putRow(Arrays.copyOfRange(pairs, next, pairs.length));
      }
    }
    return due;
  }

  @Override
  public void close() {
    rows.close();
  }
}
