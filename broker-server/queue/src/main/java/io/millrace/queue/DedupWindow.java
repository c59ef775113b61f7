package io.millrace.queue;

import io.millrace.protocol.message.QueueSettings;

/**
 * Remembers when each message id last occurred. Every occurrence restarts the window, and times
 * come from the log, so any leader finds the same duplicates after reading one window of history.
 *
 * <p>Ids are kept in two generations, so that old ones are deleted a table at a time. Not
 * thread-safe.
 */
final class DedupWindow implements AutoCloseable {

  private static final long MIN_GENERATION_MILLIS = 60_000;

  private final IndexStore store;
  private final long millis;
  private IndexStore.Table current;
  private IndexStore.Table previous;
  private long generationStart;

  DedupWindow(IndexStore store, QueueSettings settings) {
    this.store = store;
    millis = logTimeSpan(settings);
    current = store.newTable();
    previous = store.newTable();
  }

  /** Returns the window, widened so that the resolution of log time cannot hide a duplicate. */
  static long logTimeSpan(QueueSettings settings) {
    return settings.getDedupWindowMillis() + QueueRecord.LOG_TIME_RESOLUTION_MILLIS;
  }

  /** Records an occurrence of an id, and returns whether it is a duplicate. */
  boolean repeats(long[] idHash, long logTime) {
    if (logTime - generationStart >= Math.max(millis, MIN_GENERATION_MILLIS)) {
      previous.close();
      previous = current;
      current = store.newTable();
      generationStart = logTime;
    }
    long[] last = current.get(idHash);
    if (last == null) {
      last = previous.get(idHash);
    }
    current.put(idHash, logTime);
    return last != null && Math.abs(logTime - last[0]) < millis;
  }

  @Override
  public void close() {
    current.close();
    previous.close();
  }
}
