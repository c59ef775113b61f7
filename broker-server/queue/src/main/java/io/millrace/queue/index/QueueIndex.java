package io.millrace.queue.index;

import io.millrace.broker.time.Moment;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueRecordState;
import io.millrace.queue.message.Delivery;
import io.millrace.queue.message.Delivery.Phase;
import io.millrace.queue.message.Disposition;
import io.millrace.queue.state.OffsetSet;
import io.millrace.queue.state.QueueState;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Determines which records are ready for delivery. A record is ready unless it is delayed, blocked
 * by an earlier record with its key, expired or invalid.
 *
 * <p>The index is a function of the records, the {@link QueueState} and the time, so only the
 * leader has one and can rebuild it at any moment. The heap holds only bitmaps. Times and keys are
 * in the {@link IndexStore}, which plain records never touch. A rebuild reads a finished record
 * only if the {@link DedupWindow} lacks it. Not thread-safe.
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
public final class QueueIndex implements AutoCloseable {

  /** The offsets from {@code from} up to, but not including, {@code end}. */
  public record Span(long from, long end) {}

  private final QueueInfo queue;
  private final QueueState state;
  private final OffsetSet due;
  private final RecordFilter filter;

  private final ReadyRecords ready = new ReadyRecords();
  private final OffsetSet delayed = new OffsetSet();
  private final OffsetSet blocked = new OffsetSet();
  private final OffsetSet expired = new OffsetSet();
  private final OffsetSet invalid = new OffsetSet();

  /** The expired or invalid records that are neither blocked, leased nor dead. */
  private final OffsetSet undeliverable = new OffsetSet();

  /** The blocked records that have a delivery, from before the queue became ordered. */
  private final OffsetSet overtakers = new OffsetSet();

  private final KeyChains chains;
  private final DedupWindow dedup;

  // Durations, in cluster time.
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
  public QueueIndex(
      QueueInfo queue,
      QueueState state,
      OffsetSet due,
      IndexStore store,
      DedupWindow dedup,
      long resumeOffset) {
    this.due = due;
    this.dedup = dedup;
    this.queue = queue;
    this.state = state;
    dedup.lead();
    skippedFrom = nextToAdd(0);
    long resumeAt = queue.getSettings().getOrdered() ? 0 : resumeOffset;
    // Message ids are added in the order of the log, so only the newer scan may reach missing ones.
    skippedEnd = Math.max(skippedFrom, Math.min(resumeAt, dedup.end()));
    endOffset = skippedEnd;
    filter = new RecordFilter(queue, state);
    chains = new KeyChains(store);
    delayEnds = new TimerTable(store);
    ttlEnds = new Expiries(store);
    dueTimes = new TimerTable(store);
    expiryTimes = new Expiries(store);
  }

  /**
   * Returns the ranges below an offset whose records have yet to be added, the newest first. Moves
   * {@code skippedFrom} past finished records, which no scan will add.
   */
  public List<Span> unindexed(long logEnd) {
    skippedFrom = Math.min(skippedEnd, nextToAdd(skippedFrom));
    return Stream.of(
            new Span(nextToAdd(endOffset), logEnd),
            new Span(skippedFrom, Math.min(skippedEnd, logEnd)))
        .filter(span -> span.from() < span.end())
        .toList();
  }

  public boolean hasSkippedRecords() {
    return nextToAdd(skippedFrom) < skippedEnd;
  }

  /** Returns the first offset from here on that is unfinished, or whose message id is missing. */
  public long nextToAdd(long from) {
    return Math.min(state.nextUnfinished(from), Math.max(from, dedup.end()));
  }

  private boolean isIndexed(long offset) {
    return offset < skippedFrom || (offset >= skippedEnd && offset < endOffset);
  }

  /** Returns the lowest offset that was never delivered and is ready, or the end of the index. */
  public long firstFresh() {
    return Math.min(ready.firstFresh(), endOffset);
  }

  /** Returns the offset at which the scan of the newest records continues. */
  public long scanPosition() {
    return nextToAdd(endOffset);
  }

  /** Adds the next records. Returns the offsets that the caller must finish without a delivery. */
  public Map<Disposition, List<Long>> addAll(List<QueueRecord> records, Moment now) {
    Map<Disposition, List<Long>> skipped = new EnumMap<>(Disposition.class);
    OffsetSet duplicates = dedup.add(records, now);
    for (QueueRecord record : records) {
      Disposition disposition = add(record, duplicates.contains(record.offset()), now);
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

  private @Nullable Disposition add(QueueRecord record, boolean duplicate, Moment now) {
    long offset = record.offset();
    if (offset < skippedEnd) {
      skippedFrom = offset + 1;
    } else {
      endOffset = offset + 1;
    }
    if (state.isFinished(offset)) {
      return null;
    }
    Disposition skipped = duplicate ? Disposition.DUPLICATE : screen(record);
    // An aborted record has a delivery only if a partial restore has lost it.
    if (skipped != null && (state.delivery(offset) == null || record.aborted())) {
      return skipped;
    }
    ByteBuffer key = record.view().key();
    if (queue.getSettings().getOrdered()
        && key != null
        && chains.append(IndexStore.hash(key), offset)) {
      blocked.add(offset);
      if (state.delivery(offset) != null) {
        overtakers.add(offset);
      }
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

  /** Returns whether it is already certain that {@link #addAll} will skip a record. */
  public boolean willSkip(QueueRecord record, Moment now) {
    return screen(record) != null || dedup.isKnownDuplicate(record, now);
  }

  private @Nullable Disposition screen(QueueRecord record) {
    if (record.aborted()) {
      return Disposition.ABORTED;
    }
    return filter.matches(record) ? null : Disposition.FILTERED;
  }

  private void startTimers(QueueRecord record, Moment now) {
    long offset = record.offset();
    long deliverAt = record.deliverAt();
    long delayEnd = record.delayEnd();
    long ttlEnd = record.ttlEnd(queue.getRestoredMillis());
    if (deliverAt > now.wall() && delayEnd > now.cluster()) {
      delayed.add(offset);
      addTimer(newDueTimes, deliverAt, offset);
      addTimer(newDelayEnds, delayEnd, offset);
    } else if (queueTtl() > 0) {
      long dueSince = Math.max(record.dueSince(now), queue.getRestoredMillis());
      ttlEnd = Math.min(ttlEnd, dueSince + queueTtl());
    }
    long expiresAt = record.expiresAt();
    if (ttlEnd <= now.cluster() || expiresAt <= now.wall()) {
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
  public void advance(Moment now) {
    ttlEnds.poll(now.cluster()).forEach(this::expire);
    expiryTimes.poll(now.wall()).forEach(this::expire);
    delayEnds.poll(now.cluster()).forEach(offset -> endDelay(offset, now));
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
        ttlEnds.add(offset, Math.min(ownTtlEnd, now.cluster() + queueTtl()));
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
  public void updated(long offset) {
    if (isIndexed(offset)) {
      ready.take(offset);
      undeliverable.remove(offset);
      classify(offset);
    }
  }

  /** Forgets a finished record and unblocks the next one with its key. */
  public void finished(long offset) {
    ready.forget(offset);
    delayed.remove(offset);
    expired.remove(offset);
    invalid.remove(offset);
    undeliverable.remove(offset);
    ttlEnds.remove(offset);
    expiryTimes.remove(offset);
    if (blocked.remove(offset)) {
      overtakers.remove(offset);
      return; // It stays in its key's list until the earlier records have finished.
    }
    long next = chains.removeHead(offset);
    while (next != KeyChains.NONE && state.isFinished(next)) {
      next = chains.removeHead(next);
    }
    if (next != KeyChains.NONE) {
      blocked.remove(next);
      overtakers.remove(next);
      classify(next);
    }
  }

  /** Returns a cluster time before which {@link #advance} has nothing to do. */
  public long nextTimer(Moment now) {
    long elapsed = Math.min(delayEnds.nextTime(), ttlEnds.nextTime());
    long wall = Math.min(dueTimes.nextTime(), expiryTimes.nextTime());
    return Math.min(elapsed, now.toClusterTime(wall));
  }

  /** Returns whether some ready records may have expired without being noticed yet. */
  public boolean hasOverdueExpiries(Moment now) {
    return ttlEnds.nextTime() <= now.cluster() || expiryTimes.nextTime() <= now.wall();
  }

  public ReadyRecords ready() {
    return ready;
  }

  public OffsetSet undeliverable() {
    return undeliverable;
  }

  public boolean isInvalid(long offset) {
    return invalid.contains(offset);
  }

  /** Counts the blocked records that have no delivery. */
  public long blockedCount() {
    return blocked.size() - overtakers.size();
  }

  public OffsetSet overtakers() {
    return overtakers;
  }

  /** Returns the state of an unfinished record without a delivery. */
  public QueueRecordState stateOf(long offset) {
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
  public long compress() {
    return ready.compress()
        + Stream.of(delayed, blocked, expired, invalid, undeliverable)
            .mapToLong(OffsetSet::compress)
            .sum();
  }

  @Override
  public void close() {
    chains.close();
    delayEnds.close();
    ttlEnds.close();
    dueTimes.close();
    expiryTimes.close();
  }
}
