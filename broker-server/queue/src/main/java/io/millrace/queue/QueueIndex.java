package io.millrace.queue;

import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.QueueFilter;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueRecordState;
import io.millrace.queue.message.Delivery;
import io.millrace.queue.message.Delivery.Phase;
import io.millrace.queue.message.Disposition;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Determines which records are ready for delivery. A record is ready unless it is delayed, blocked
 * by an earlier record with its key, expired or invalid.
 *
 * <p>The index is a function of the records, the {@link QueueState} and the time, so only the
 * leader has one and can rebuild it at any moment. The heap holds only bitmaps. Times, keys and
 * message ids are in the {@link IndexStore}, which plain records never touch. Not thread-safe.
 *
 * <p>A rebuild that only went from the oldest record to the newest would keep ready records waiting
 * behind all delayed ones, for ten seconds behind five million. So it also starts at the resume
 * offset, where the previous leader was delivering, and the two scans take turns:
 *
 * <pre>
 * indexed | skipped: mostly delayed records | indexed | new records
 *         ^ skippedFrom                     ^ skippedEnd, which is the resume offset
 *                                                     ^ endOffset
 * </pre>
 */
final class QueueIndex implements AutoCloseable {

  /** The offsets from {@code from} up to, but not including, {@code end}. */
  record Span(long from, long end) {}

  private record Filter(String header, List<WordPattern> patterns) {

    Filter(QueueFilter filter) {
      this(filter.getHeader(), filter.getPatternsList().stream().map(WordPattern::new).toList());
    }

    boolean matches(QueueRecord record) {
      String text = record.text(header);
      return text != null && patterns.stream().anyMatch(pattern -> pattern.matches(text));
    }
  }

  private final QueueInfo queue;
  private final QueueState state;
  private final OffsetSet due;
  private final List<Filter> filters;
  private final MessageDigest sha256;

  private final ReadyRecords ready = new ReadyRecords();
  private final OffsetSet delayed = new OffsetSet();
  private final OffsetSet blocked = new OffsetSet();
  private final OffsetSet expired = new OffsetSet();
  private final OffsetSet invalid = new OffsetSet();

  /** The expired or invalid records that are neither blocked, leased nor dead. */
  private final OffsetSet undeliverable = new OffsetSet();

  private final KeyChains chains;
  private final DedupWindow dedup;
  private final long dedupStart;
  private final TimerTable delayTimers;
  private final List<long[]> newDelays = new ArrayList<>();
  private final TimerTable expiryTimers;

  /** Maps an offset to its expiry time, so that finishing a record can cancel its timer. */
  private final IndexStore.Table expiryTimes;

  private final long skippedEnd;
  private long skippedFrom;
  private long endOffset;

  /** {@code due} is the engine's live set of the records whose retry delay has passed. */
  QueueIndex(
      QueueInfo queue,
      QueueState state,
      OffsetSet due,
      IndexStore store,
      long startOffset,
      long resumeOffset,
      long dedupStart) {
    this.due = due;
    this.dedupStart = dedupStart;
    this.queue = queue;
    this.state = state;
    skippedFrom = startOffset;
    skippedEnd = Math.max(startOffset, resumeOffset);
    endOffset = skippedEnd;
    filters = queue.getSettings().getFiltersList().stream().map(Filter::new).toList();
    chains = new KeyChains(store);
    dedup = new DedupWindow(store, queue.getSettings());
    delayTimers = new TimerTable(store);
    expiryTimers = new TimerTable(store);
    expiryTimes = store.newTable();
    try {
      sha256 = MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JVM has SHA-256", e);
    }
  }

  /**
   * Returns the ranges below an offset whose records have yet to be added, the newest first. Moves
   * {@code skippedFrom} past finished records, which no scan will add.
   */
  List<Span> unindexed(long logEnd) {
    skippedFrom = Math.min(skippedEnd, nextToAdd(skippedFrom));
    return Stream.of(
            new Span(nextToAdd(endOffset), logEnd),
            new Span(skippedFrom, Math.min(skippedEnd, logEnd)))
        .filter(span -> span.from() < span.end())
        .toList();
  }

  boolean hasSkippedRecords() {
    return nextToAdd(skippedFrom) < skippedEnd;
  }

  private long nextToAdd(long from) {
    // Finished records matter only for their message ids.
    return deduplicates() ? from : state.nextUnfinished(from);
  }

  private boolean isIndexed(long offset) {
    return offset < skippedFrom || (offset >= skippedEnd && offset < endOffset);
  }

  /**
   * Returns whether records must be added in the order of the log. In an ordered queue a record
   * waits for earlier ones with its key, and with deduplication an earlier id makes it a duplicate.
   */
  boolean needsLogOrder() {
    return queue.getSettings().getOrdered() || deduplicates();
  }

  /** Returns the lowest offset that was never delivered and is ready, or the end of the index. */
  long firstFresh() {
    return Math.min(ready.firstFresh(), endOffset);
  }

  private boolean deduplicates() {
    return queue.getSettings().getDedupWindowMillis() > 0;
  }

  /** Adds the next records. Returns the offsets that the caller must finish without a delivery. */
  Map<Disposition, List<Long>> addAll(List<QueueRecord> records, long now) {
    Map<Disposition, List<Long>> skipped = new EnumMap<>(Disposition.class);
    for (QueueRecord record : records) {
      Disposition disposition = add(record, now);
      if (disposition != null) {
        skipped.computeIfAbsent(disposition, key -> new ArrayList<>()).add(record.offset());
      }
    }
    delayTimers.addAll(newDelays);
    newDelays.clear();
    return skipped;
  }

  private Disposition add(QueueRecord record, long now) {
    long offset = record.offset();
    if (offset < skippedEnd) {
      skippedFrom = offset + 1;
    } else {
      endOffset = offset + 1;
    }
    Disposition skipped = screen(record);
    if (state.isFinished(offset)) {
      return null;
    }
    if (skipped != null && state.delivery(offset) == null) {
      return skipped;
    }
    byte[] key = record.view().key();
    if (queue.getSettings().getOrdered() && key != null && chains.append(hash(key), offset)) {
      blocked.add(offset);
    }
    if (record.isValid()) {
      ready.setPriority(offset, record.priority());
      startTimers(record, now);
    } else {
      invalid.add(offset);
    }
    classify(offset);
    return null;
  }

  private Disposition screen(QueueRecord record) {
    if (record.aborted()) {
      return Disposition.ABORTED; // First, so that its retry is not taken for a duplicate.
    }
    String redrivenTo = record.text(QueueHeaders.REDRIVE_GROUP);
    if (redrivenTo != null) {
      return redrivenTo.equals(queue.getName()) ? null : Disposition.FILTERED;
    }
    for (Filter filter : filters) {
      if (!filter.matches(record)) {
        return Disposition.FILTERED;
      }
    }
    // A restore writes the records of days within one window, so equal ids need not be duplicates.
    boolean checksId = deduplicates() && record.offset() >= dedupStart;
    byte[] id = checksId ? record.header(QueueHeaders.MESSAGE_ID) : null;
    return id != null && dedup.repeats(hash(id), record.logTime()) ? Disposition.DUPLICATE : null;
  }

  /** Returns a 128-bit hash, which keeps rows small and makes collisions negligible. */
  private long[] hash(byte[] bytes) {
    ByteBuffer digest = ByteBuffer.wrap(sha256.digest(bytes));
    return new long[] {digest.getLong(), digest.getLong()};
  }

  private void startTimers(QueueRecord record, long now) {
    long offset = record.offset();
    long deliverAt = record.deliverAt();
    if (deliverAt > now) {
      delayed.add(offset);
      newDelays.add(new long[] {deliverAt, offset});
    }
    long expiresAt = record.expiresAt(queue.getSettings().getTtlMillis());
    if (expiresAt <= now) {
      expired.add(offset);
    } else if (expiresAt != Long.MAX_VALUE) {
      expiryTimers.add(expiresAt, offset);
      expiryTimes.put(new long[] {offset}, expiresAt);
    }
  }

  /** Fires a bounded number of timers. */
  void advance(long now) {
    for (long offset : expiryTimers.poll(now)) {
      ready.forget(offset);
      expired.add(offset);
      classify(offset);
    }
    for (long offset : delayTimers.poll(now)) {
      if (delayed.remove(offset)) {
        classify(offset);
      }
    }
  }

  private void classify(long offset) {
    Delivery delivery = state.delivery(offset);
    if (blocked.contains(offset) || (delivery != null && delivery.getPhase() != Phase.WAITING)) {
      return;
    }
    if (expired.contains(offset) || invalid.contains(offset)) {
      undeliverable.add(offset);
    } else if (delivery == null && !delayed.contains(offset)) {
      ready.addFresh(offset);
    } else if (due.contains(offset)) {
      ready.addRedelivery(offset);
    }
  }

  /** Called after a record's delivery has changed or become due. */
  void updated(long offset) {
    if (isIndexed(offset)) {
      ready.take(offset);
      undeliverable.remove(offset);
      classify(offset);
    }
  }

  /** Forgets a finished record and unblocks the next one with its key. */
  void finished(long offset) {
    ready.forget(offset);
    delayed.remove(offset);
    expired.remove(offset);
    invalid.remove(offset);
    undeliverable.remove(offset);
    long[] expiresAt = expiryTimes.get(offset);
    if (expiresAt != null) {
      expiryTimes.delete(offset);
      expiryTimers.remove(expiresAt[0], offset);
    }
    long next = chains.removeHead(offset);
    if (next != KeyChains.NONE) {
      blocked.remove(next);
      classify(next);
    }
  }

  /** Returns a time before which {@link #advance} has nothing to do. */
  long nextTimer() {
    return Math.min(delayTimers.nextTime(), expiryTimers.nextTime());
  }

  /** Returns whether some ready records may have expired without being noticed yet. */
  boolean hasOverdueExpiries(long now) {
    return expiryTimers.nextTime() <= now;
  }

  ReadyRecords ready() {
    return ready;
  }

  OffsetSet undeliverable() {
    return undeliverable;
  }

  boolean isInvalid(long offset) {
    return invalid.contains(offset);
  }

  long blockedCount() {
    return blocked.size();
  }

  /** Returns the state of an unfinished record without a delivery. */
  QueueRecordState stateOf(long offset) {
    if (!isIndexed(offset)) {
      return QueueRecordState.RECORD_UNINDEXED;
    } else if (blocked.contains(offset)) {
      return QueueRecordState.RECORD_BLOCKED;
    } else if (undeliverable.contains(offset)) {
      return QueueRecordState.RECORD_DEAD;
    }
    return delayed.contains(offset)
        ? QueueRecordState.RECORD_DELAYED
        : QueueRecordState.RECORD_READY;
  }

  /** See {@link OffsetSet#compress}. */
  long compress() {
    return ready.compress()
        + Stream.of(delayed, blocked, expired, invalid, undeliverable)
            .mapToLong(OffsetSet::compress)
            .sum();
  }

  @Override
  public void close() {
    chains.close();
    dedup.close();
    delayTimers.close();
    expiryTimers.close();
    expiryTimes.close();
  }
}
