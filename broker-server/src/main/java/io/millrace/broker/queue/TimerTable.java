package io.millrace.broker.queue;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * A priority queue of (time, offset) pairs on disk. Times must not be negative. Not thread-safe.
 */
final class TimerTable implements AutoCloseable {

  private static final long[] NEVER = {Long.MAX_VALUE, 0};

  private final IndexStore.Table rows;

  /** No row is below this key. Seeking from the table's start would step over every deleted row. */
  private long[] lowerBound = NEVER;

  TimerTable(IndexStore store) {
    rows = store.newTable();
  }

  void add(long time, long offset) {
    long[] key = {time, offset};
    rows.put(key);
    if (Arrays.compare(key, lowerBound) < 0) {
      lowerBound = key;
    }
  }

  void remove(long time, long offset) {
    rows.delete(time, offset);
  }

  /** Returns a time before which no timer is due. */
  long nextTime() {
    return lowerBound[0];
  }

  /** Removes the timers that are due, earliest first, and returns their offsets. */
  List<Long> poll(long now, int maxCount) {
    if (nextTime() > now) {
      return List.of();
    }
    List<long[]> keys = rows.keys(lowerBound, key -> key[0] <= now, maxCount + 1);
    List<Long> due = new ArrayList<>();
    lowerBound = NEVER;
    for (long[] key : keys) {
      if (key[0] <= now && due.size() < maxCount) {
        rows.delete(key);
        due.add(key[1]);
      } else {
        lowerBound = key;
      }
    }
    return due;
  }

  @Override
  public void close() {
    rows.close();
  }
}
