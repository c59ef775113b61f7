package io.millrace.queue.index;

import io.millrace.broker.time.Moment;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.queue.engine.QueueEngine;
import io.millrace.queue.state.OffsetSet;
import io.millrace.queue.state.QueueState;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The message ids that a queue has accepted in one partition. A duplicate does not restart the
 * window. Times come from the log, so every replica computes the same table, and keeps it across
 * restarts. The table is a cache: whatever it lacks is read from the log again.
 *
 * <pre>
 * key                     value
 * (empty)                 startOffset, from, end, newest, fingerprint, window
 * generation, id's hash   the offset and log time of the accepted record
 * </pre>
 *
 * <p>A generation is one window of log time, so it accepts an id at most once. A later job thus
 * never overwrites a row, and a record gets the same verdict however far the table is ahead of it.
 *
 * <p>An empty table starts at {@link QueueState#dedupStart}, about one window back. It must leave
 * out the records that the state lists as duplicates, because the job that they repeat may be
 * older. With a window of 60 s:
 *
 * <pre>
 *  0 s   A is accepted
 * 50 s   A is a duplicate
 * 70 s   a replica with an empty table reads the log from 10 s on
 * 80 s   A is accepted, unless the replica took the record at 50 s for a job
 * </pre>
 *
 * <p>A change of the window rebuilds the table. A record from before the change is checked with the
 * shorter of the two windows, so that no waiting job becomes a duplicate.
 *
 * <p>Call {@link #lead} or {@link #follow} first. Not thread-safe.
 */
public final class DedupWindow {

  /** The committed records of the local replica that are in no open transaction. */
  public interface Log {
    long start();

    long stableEnd();

    QueueRecord recordAt(long offset);

    /** Returns a value that differs if another record has taken the offset. */
    long fingerprint(long offset);
  }

  /** Allows for a scan that began before the record was appended. */
  private static final long MAX_LOG_TIME_LEAD_MILLIS = 60_000;

  private static final long[] PROGRESS_KEY = {};
  private static final long NONE = -1;

  private final QueueState state;
  private final IndexStore.Table table;
  private final Log log;
  private final RecordFilter filter;
  private final boolean enabled;
  private final long millis;
  private final long restoredEnd;

  /** The {@link QueueState#startOffset} for which the table was built. */
  private long startOffset;

  // The table has all ids from this offset up to, but not including, the end.
  private long from;
  private long end;

  // The newest record that may have a row, or NONE, and its fingerprint.
  private long newest;
  private long fingerprint;

  public DedupWindow(QueueInfo queue, int partition, QueueState state, IndexStore store, Log log) {
    this.state = state;
    this.log = log;
    enabled = isUsedBy(queue);
    table = enabled ? store.persistentTable(tableName(queue, partition)) : store.newTable();
    filter = new RecordFilter(queue, state);
    millis = logTimeSpan(queue.getSettings());
    restoredEnd = partition < queue.getBacklogCount() ? queue.getBacklog(partition).getEnd() : 0;
    load();
  }

  public static boolean isUsedBy(QueueInfo queue) {
    return queue.getSettings().getDedupWindowMillis() > 0;
  }

  public static String tableName(QueueInfo queue, int partition) {
    return queue.getName() + "/" + queue.getId() + "/" + partition;
  }

  /** Returns the window, widened so that the resolution of log time cannot hide a duplicate. */
  public static long logTimeSpan(QueueSettings settings) {
    return settings.getDedupWindowMillis() + QueueRecord.LOG_TIME_RESOLUTION_MILLIS;
  }

  /** Empties the table unless it fits the leader's state and log, which are up to date. */
  void lead() {
    if (newest != NONE && (newest >= log.stableEnd() || isObsolete() || from > firstNeeded())) {
      table.clear();
    }
    load();
  }

  /**
   * Returns whether a follower can add records, from {@link #end} on. A table that is ahead of the
   * log or the state waits for them, because a restarted replica begins at an older checkpoint.
   */
  public boolean follow() {
    boolean idle = startOffset == state.startOffset() && end() >= log.stableEnd();
    if (idle || newest >= log.stableEnd()) {
      return false;
    }
    if (newest != NONE && isObsolete()) {
      table.clear();
      load();
    }
    return from <= firstNeeded();
  }

  /**
   * Returns whether the queue was purged or reset, or the table's records are gone. After a power
   * loss without fsync, the id of a lost job would otherwise suppress the job that is sent again.
   */
  private boolean isObsolete() {
    return startOffset != state.startOffset()
        || newest < log.start()
        || fingerprint != log.fingerprint(newest);
  }

  private long firstNeeded() {
    return Math.max(
        Math.max(state.startOffset(), state.dedupStart()), Math.max(restoredEnd, log.start()));
  }

  /**
   * Returns the next offset that {@link #add} needs, or {@code Long.MAX_VALUE} if it needs none.
   */
  public long end() {
    return enabled ? Math.max(end, firstNeeded()) : Long.MAX_VALUE;
  }

  /**
   * Returns the duplicates among ascending records, and stores the ids of the others. From {@link
   * #end} on, no record may be left out.
   */
  public OffsetSet add(List<QueueRecord> records, Moment now) {
    OffsetSet duplicates = new OffsetSet();
    if (!enabled || records.isEmpty()) {
      return duplicates;
    }
    long first = firstNeeded();
    if (end < first) {
      // The table has fallen more than a window behind, and skips to the ids that are needed.
      deleteBefore(first, records.get(0));
      end = first;
    }
    long last = records.get(records.size() - 1).offset();
    if (last > newest) {
      fingerprint = log.fingerprint(last);
      newest = last;
      save(); // Before the rows, because a crash can keep only some of them.
    }
    for (QueueRecord record : records) {
      if (record.offset() >= first && repeats(record, now, record.offset() >= end)) {
        duplicates.add(record.offset());
      }
      table.addUnsavedRecord(record.view().content().remaining());
    }
    end = Math.max(end, last + 1);
    save();
    return duplicates;
  }

  /** Returns whether a record repeats an id below {@link #end}. Stores nothing. */
  boolean isKnownDuplicate(QueueRecord record, Moment now) {
    return enabled && record.offset() >= firstNeeded() && repeats(record, now, false);
  }

  private boolean isChecked(QueueRecord record, Moment now) {
    // Log time stands still while it is ahead of the cluster, so no window would end.
    return record.logTime() - now.cluster() <= MAX_LOG_TIME_LEAD_MILLIS
        && !record.aborted()
        && filter.selectionOf(record).getDedupWindowMillis() > 0
        && !state.isDuplicate(record.offset())
        && filter.redriveTarget(record) == null
        && filter.matches(record);
  }

  private boolean repeats(QueueRecord record, Moment now, boolean storeNewId) {
    ByteBuffer id = record.header(QueueHeaders.MESSAGE_ID);
    if (id == null || !isChecked(record, now)) {
      return false;
    }
    long[] hash = IndexStore.hash(id);
    long generation = record.logTime() / millis;
    long[] key = {generation, hash[0], hash[1]};
    boolean duplicate =
        suppresses(table.get(key), record)
            || suppresses(table.get(generation - 1, hash[0], hash[1]), record);
    if (!duplicate && storeNewId) {
      table.put(key, record.offset(), record.logTime());
    }
    return duplicate;
  }

  /**
   * Ignores a row whose record the leader marked as a duplicate. This replica may have accepted it
   * because retention had deleted the original.
   */
  private boolean suppresses(long @Nullable [] row, QueueRecord record) {
    long window = filter.selectionOf(record).getDedupWindowMillis();
    return row != null
        && row[0] < record.offset()
        && record.logTime() - row[1] < window + QueueRecord.LOG_TIME_RESOLUTION_MILLIS
        && record.logTime() - row[1] < millis
        && !state.isDuplicate(row[0]);
  }

  /**
   * Deletes old generations, if that frees the ids of {@code distance} records. It keeps one window
   * more than a rebuild would read; see {@link QueueEngine#advanceDedupStart}.
   *
   * @param committedStart the committed {@link QueueState#dedupStart}. With an uncommitted one, the
   *     table could lack ids that the next term needs, and would have to be rebuilt.
   */
  public void forgetBelow(long committedStart, long distance) {
    long offset = Math.max(log.start(), Math.min(committedStart, state.dedupStart()));
    if (offset - from >= distance && offset < end) {
      deleteBefore(offset, log.recordAt(offset));
    }
  }

  /** Starts the table at an offset, and deletes the generations that cannot suppress a record. */
  private void deleteBefore(long offset, QueueRecord record) {
    from = offset;
    save();
    table.deleteRange(0, Math.max(0, record.logTime() / millis - 1));
  }

  private void load() {
    long[] row = table.get(PROGRESS_KEY);
    if (row != null && row[row.length - 1] != millis) {
      table.clear(); // Its generations are those of another window.
      row = null;
    }
    if (row == null) {
      row = new long[] {state.startOffset(), 0, 0, NONE, 0};
    }
    startOffset = row[0];
    from = row[1];
    end = row[2];
    newest = row[3];
    fingerprint = row[4];
  }

  private void save() {
    table.put(PROGRESS_KEY, startOffset, from, end, newest, fingerprint, millis);
  }
}
