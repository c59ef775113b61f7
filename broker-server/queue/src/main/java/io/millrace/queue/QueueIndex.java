package io.millrace.queue;

import io.millrace.broker.time.Moment;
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
      ByteBuffer text = header.isEmpty() ? record.view().key() : record.header(header);
      return text != null && patterns.stream().anyMatch(pattern -> pattern.matches(text));
    }
  }

  /** Allows for a scan that began before the record was appended. */
  private static final long MAX_LOG_TIME_LEAD_MILLIS = 60_000;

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

  // Durations, in elapsed time.
  private final TimerTable delayEnds;
  private final List<long[]> newDelayEnds = new ArrayList<>();
  private final Expiries ttlEnds;

  // Absolute times, in wall time.
  private final TimerTable dueTimes;
  private final List<long[]> newDueTimes = new ArrayList<>();
  private final Expiries expiryTimes;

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
    this.dedupStart = Math.max(dedupStart, state.dedupStart());
    this.queue = queue;
    this.state = state;
    skippedFrom = startOffset;
    skippedEnd = Math.max(startOffset, resumeOffset);
    endOffset = skippedEnd;
    filters = queue.getSettings().getFiltersList().stream().map(Filter::new).toList();
    chains = new KeyChains(store);
    dedup = new DedupWindow(store, queue.getSettings());
    delayEnds = new TimerTable(store);
    ttlEnds = new Expiries(store);
    dueTimes = new TimerTable(store);
    expiryTimes = new Expiries(store);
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

  /** Returns the offset after the newest record that was added. */
  long endOffset() {
    return endOffset;
  }

  private boolean deduplicates() {
    return queue.getSettings().getDedupWindowMillis() > 0;
  }

  /** Adds the next records. Returns the offsets that the caller must finish without a delivery. */
  Map<Disposition, List<Long>> addAll(List<QueueRecord> records, Moment now) {
    Map<Disposition, List<Long>> skipped = new EnumMap<>(Disposition.class);
    for (QueueRecord record : records) {
      Disposition disposition = add(record, now);
      if (disposition != null) {
        skipped.computeIfAbsent(disposition, key -> new ArrayList<>()).add(record.offset());
      }
    }
    delayEnds.addAll(newDelayEnds);
    newDelayEnds.clear();
    dueTimes.addAll(newDueTimes);
    newDueTimes.clear();
    return skipped;
  }

  private Disposition add(QueueRecord record, Moment now) {
    long offset = record.offset();
    if (offset < skippedEnd) {
      skippedFrom = offset + 1;
    } else {
      endOffset = offset + 1;
    }
    Disposition skipped = screen(record, now);
    if (state.isFinished(offset)) {
      return null;
    }
    if (skipped != null && state.delivery(offset) == null) {
      return skipped;
    }
    ByteBuffer key = record.view().key();
    if (queue.getSettings().getOrdered() && key != null && chains.append(hash(key), offset)) {
      blocked.add(offset);
    }
    if (record.isValid(now)) {
      ready.setPriority(offset, record.priority());
      startTimers(record, now);
    } else {
      invalid.add(offset);
    }
    classify(offset);
    return null;
  }

  private Disposition screen(QueueRecord record, Moment now) {
    if (record.aborted()) {
      return Disposition.ABORTED; // First, so that its retry is not taken for a duplicate.
    }
    if (state.isDuplicate(record.offset())) {
      return Disposition.DUPLICATE; // An earlier scan found it, so it must not open a window.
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
    // Log time stands still while it is ahead of the cluster, so no window would end.
    boolean hasTime = record.logTime() - now.elapsed() <= MAX_LOG_TIME_LEAD_MILLIS;

    boolean checksId = deduplicates() && hasTime && record.offset() >= dedupStart;
    ByteBuffer id = checksId ? record.header(QueueHeaders.MESSAGE_ID) : null;
    return id != null && dedup.repeats(hash(id), record.logTime()) ? Disposition.DUPLICATE : null;
  }

  /** Returns a 128-bit hash, which keeps rows small and makes collisions negligible. */
  private long[] hash(ByteBuffer bytes) {
    sha256.update(bytes);
    ByteBuffer digest = ByteBuffer.wrap(sha256.digest());
    return new long[] {digest.getLong(), digest.getLong()};
  }

  private void startTimers(QueueRecord record, Moment now) {
    long offset = record.offset();
    long deliverAt = record.deliverAt();
    long delayEnd = record.delayEnd();
    long ttlEnd = record.ttlEnd(queue.getRestoredMillis());
    if (deliverAt > now.wall() && delayEnd > now.elapsed()) {
      delayed.add(offset);
      addTimer(newDueTimes, deliverAt, offset);
      addTimer(newDelayEnds, delayEnd, offset);
    } else if (queueTtl() > 0) {
      long dueSince = Math.max(record.dueSince(now), queue.getRestoredMillis());
      ttlEnd = Math.min(ttlEnd, dueSince + queueTtl());
    }
    long expiresAt = record.expiresAt();
    if (ttlEnd <= now.elapsed() || expiresAt <= now.wall()) {
      expired.add(offset);
    } else {
      ttlEnds.add(offset, ttlEnd);
      expiryTimes.add(offset, expiresAt);
    }
  }

  private static void addTimer(List<long[]> timers, long time, long offset) {
    if (time != Expiries.NEVER) {
      timers.add(new long[] {time, offset});
    }
  }

  private long queueTtl() {
    return queue.getSettings().getTtlMillis();
  }

  /** Fires a bounded number of timers. */
  void advance(Moment now) {
    ttlEnds.poll(now.elapsed()).forEach(this::expire);
    expiryTimes.poll(now.wall()).forEach(this::expire);
    delayEnds.poll(now.elapsed()).forEach(offset -> endDelay(offset, now));
    dueTimes.poll(now.wall()).forEach(offset -> endDelay(offset, now));
  }

  private void expire(long offset) {
    ready.forget(offset);
    expired.add(offset);
    classify(offset);
  }

  /** Makes a record due and starts the queue's TTL, unless the other clock has already done so. */
  private void endDelay(long offset, Moment now) {
    if (delayed.remove(offset)) {
      if (queueTtl() > 0) {
        long ownTtlEnd = ttlEnds.remove(offset);
        ttlEnds.add(offset, Math.min(ownTtlEnd, now.elapsed() + queueTtl()));
      }
      classify(offset);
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
    ttlEnds.remove(offset);
    expiryTimes.remove(offset);
    long next = chains.removeHead(offset);
    if (next != KeyChains.NONE) {
      blocked.remove(next);
      classify(next);
    }
  }

  /** Returns an elapsed time before which {@link #advance} has nothing to do. */
  long nextTimer(Moment now) {
    long elapsed = Math.min(delayEnds.nextTime(), ttlEnds.nextTime());
    long wall = Math.min(dueTimes.nextTime(), expiryTimes.nextTime());
    return Math.min(elapsed, now.toElapsed(wall));
  }

  /** Returns whether some ready records may have expired without being noticed yet. */
  boolean hasOverdueExpiries(Moment now) {
    return ttlEnds.nextTime() <= now.elapsed() || expiryTimes.nextTime() <= now.wall();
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
    delayEnds.close();
    ttlEnds.close();
    dueTimes.close();
    expiryTimes.close();
  }
}
