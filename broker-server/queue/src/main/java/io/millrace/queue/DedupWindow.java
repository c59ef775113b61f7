package io.millrace.queue;

import io.millrace.protocol.message.QueueSettings;

/**
 * Remembers when each message id was last accepted. A duplicate does not restart the window.
 *
 * <p>Times come from the log, so a new leader finds the same duplicates after reading one window of
 * history. It must leave out the records that {@link QueueState} lists as duplicates, because the
 * job that they repeat may be older than that history. With a window of 60 s:
 *
 * <pre>
 *  0 s   A is accepted
 * 50 s   A is a duplicate
 * 70 s   a new leader reads the log from 10 s on
 * 80 s   A is accepted, unless the leader took the record at 50 s for a job
 * </pre>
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

  /** Returns whether an id is a duplicate. If it is not, its window starts. */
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
    boolean duplicate = last != null && Math.abs(logTime - last[0]) < millis;
    if (!duplicate) {
      current.put(idHash, logTime);
    }
    return duplicate;
  }

  @Override
  public void close() {
    current.close();
    previous.close();
  }
}
