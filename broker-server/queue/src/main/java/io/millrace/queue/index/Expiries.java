package io.millrace.queue.index;

import java.util.List;

/** The times at which records expire, all on one clock. Stored on disk. Not thread-safe. */
final class Expiries implements AutoCloseable {

  static final long NEVER = Long.MAX_VALUE;

  private final TimerTable timers;

  /** Maps an offset to its time, so that its timer can be found again. */
  private final IndexStore.Table times;

  Expiries(IndexStore store) {
    timers = new TimerTable(store);
    times = store.newTable();
  }

  /** Sets the time of a record that has none. */
  void add(long offset, long time) {
    if (time != NEVER) {
      timers.add(time, offset);
      times.put(new long[] {offset}, time);
    }
  }

  /** Removes a record, and returns its time or {@link #NEVER}. */
  long remove(long offset) {
    long[] time = times.get(offset);
    if (time == null) {
      return NEVER;
    }
    times.delete(offset);
    timers.remove(time[0], offset);
    return time[0];
  }

  /** Returns a bounded number of the offsets that have expired, each only once. */
  List<Long> poll(long now) {
    return timers.poll(now);
  }

  /** Returns a time before which no record expires. */
  long nextTime() {
    return timers.nextTime();
  }

  @Override
  public void close() {
    timers.close();
    times.close();
  }
}
