package io.millrace.client.internal.fetch;

import com.google.protobuf.ByteString;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.RecordView;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Where a reader or a member of a group is in one partition, and what waits here for it.
 *
 * <pre>
 *   processed &lt;= handed &lt;= deliverUpTo or fetched
 *   |  handed over: inHand of them  |  fetched ahead  |  kept back  |
 *   processed                       handed            deliverUpTo   fetched
 * </pre>
 *
 * <p>A reader has processed everything up to a place; a member of a group processes in any order,
 * so what it has in hand is a number of its own.
 *
 * <p>Owns: the fetched batches, undecoded.
 *
 * <p>Threads: guarded by the reader's lock, except {@link #current}.
 */
final class Cursor {

  /** A batch as it came. */
  record Batch(ByteBuffer batch, long baseOffset, long nextOffset) {

    static Batch of(ByteBuffer batch) {
      long base = BatchHeader.baseOffset(batch, 0);
      return new Batch(batch, base, base + BatchHeader.lastOffsetDelta(batch, 0) + 1);
    }

    int bytes() {
      return batch.remaining();
    }
  }

  /** The decoded batch that is being handed over. */
  static final class Decoded {
    final Batch chunk;
    final List<RecordView> records;
    int next;

    Decoded(Batch chunk, List<RecordView> records) {
      this.chunk = chunk;
      this.records = records;
    }
  }

  final TopicPartition partition;

  /** Of the topic when it was first found; null before. */
  ByteString topicId;

  /** When it was assigned or sought last. */
  long sinceNanos;

  /** Every seek begins a new one: answers to fetches of an older one are dropped. */
  int generation;

  /** Everything below is processed. */
  long processed;

  /** Records handed over that count against the credit. */
  long unacknowledged;

  long position;
  long fetchOffset;
  long deliverUpTo;
  long lastFetchedTerm;
  long bufferedBytes;

  /** What was here up to this offset has been dropped during a hold. */
  private long droppedBelow;

  final ArrayDeque<Batch> batches = new ArrayDeque<>();

  /** Of the thread that hands over; of others only while it does not. */
  Decoded current;

  /** The position is not known until this is looked up; null = it is known. */
  OffsetSpec lookup;

  boolean lookingUp;

  /** Of the claim that the group's member holds; 0 = a reader. */
  long claimEpoch;

  /** Asked about each record before it is handed over; null = a reader. */
  Fetcher.Filter gate;

  /** As the member of the group knows it; null = a reader. */
  Fetcher.Handle part;

  /** Records in hand at most, of this partition; 0 = no cap. */
  int cap;

  /**
   * Until then nothing is fetched or handed over; 0 = not held, {@link Ticks#NEVER}: until told.
   */
  long pausedUntilNanos;

  /** The fetch that this partition is part of; null = none. */
  InFlightFetch fetch;

  /** Sought, and not yet told that there is nothing: need not wait for a fetch under way. */
  boolean mayHaveBacklog;

  /** Number of the fetch that was the last to ask for what is kept back of it alone. */
  long lastRelease;

  long notBeforeNanos;
  int failures;

  /** The broker that may not lead any more; 0 = no doubt. */
  int suspectedLeader;

  /** Why nothing arrives; empty = nothing is wrong. */
  String lastError = "";

  /** The trouble is that topic or leader are not known. */
  boolean placeUnknown;

  /** What poll throws until the application decides. */
  MillraceException failure;

  /** Where an unreadable batch begins and how often it was fetched. */
  long unreadableOffset = -1;

  int unreadableAttempts;
  long recordsLost;

  Cursor(TopicPartition partition) {
    this.partition = partition;
  }

  /** Forgets what waits here and goes on at that offset. */
  void seek(long offset) {
    restart();
    processed = offset;
    unacknowledged = 0;
    position = offset;
    fetchOffset = offset;
    deliverUpTo = offset;
    lookup = null;
  }

  /** The position is not known until the look-up is done. */
  void seek(OffsetSpec spec) {
    restart();
    lookup = spec;
    lookingUp = false;
  }

  private void restart() {
    fetchAgain();
    sinceNanos = Ticks.now();
    mayHaveBacklog = true;
    notBeforeNanos = 0;
    failures = 0;
    suspectedLeader = 0;
    lastError = "";
    failure = null;
    unreadableOffset = -1;
    unreadableAttempts = 0;
  }

  void placeUnknown(String why) {
    lastError = why;
    placeUnknown = true;
  }

  void placeKnown() {
    if (placeUnknown) {
      lastError = "";
      placeUnknown = false;
    }
  }

  void waitFor(int millis) {
    if (millis > 0) {
      notBeforeNanos = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(millis);
    }
  }

  /** The topic was deleted, and this one has its name. */
  boolean isOfOlder(TopicView topic) {
    return topicId != null && !topicId.equals(topic.id());
  }

  /** Drops what was fetched and not handed over, to fetch it again. */
  void fetchAgain() {
    generation++;
    batches.clear();
    bufferedBytes = 0;
    fetchOffset = position;
    deliverUpTo = position;
    lastFetchedTerm = 0;
    fetch = null;
    current = null;
  }

  /** Retention took what comes next, and nothing waits here; what is in hand stays so. */
  void skipTo(long offset) {
    fetchAgain();
    position = offset;
    fetchOffset = offset;
    deliverUpTo = offset;
  }

  void add(Batch chunk) {
    batches.addLast(chunk);
    bufferedBytes += chunk.bytes();
    fetchOffset = chunk.nextOffset();
    lastFetchedTerm = BatchHeader.partitionLeaderEpoch(chunk.batch(), 0);
  }

  /** Records here and with the application, not processed, kept back ones included. */
  long held() {
    return fetchOffset - position + unacknowledged;
  }

  /** The same without those kept back. */
  long deliverable() {
    return Math.min(deliverUpTo, fetchOffset) - position + unacknowledged;
  }

  /**
   * On hold: drops the youngest batches until no more bytes than that are left. They are fetched
   * again when the hold ends; the answer to a fetch that is under way does not follow on any more.
   */
  void keepOldest(long bytes) {
    if (bufferedBytes <= bytes) {
      return;
    }
    droppedBelow = Math.max(droppedBelow, fetchOffset);
    while (bufferedBytes > bytes) {
      bufferedBytes -= batches.pollLast().bytes();
    }
    // The last term stays: that the log had it is true of every earlier position too.
    fetchOffset = batches.isEmpty() ? position : batches.peekLast().nextOffset();
    deliverUpTo = position;
    current = batches.isEmpty() ? null : current;
    fetch = null;
  }

  /** What comes next was here before, and was dropped. */
  boolean isFetchedAgain() {
    return position < droppedBelow;
  }

  boolean isPaused(long nowNanos) {
    return pausedUntilNanos > nowNanos;
  }

  /**
   * What waits here is kept back again, so that it does not use credit that others can use. When
   * the hold ends a fetch asks how much of it may be handed over.
   */
  void pause(long untilNanos) {
    pausedUntilNanos = untilNanos;
    deliverUpTo = position;
  }

  void resume() {
    pausedUntilNanos = 0;
    mayHaveBacklog = true;
  }

  /** Something can be handed over now, as far as this partition goes. */
  boolean isReady(long nowNanos) {
    return failure == null
        && hasPosition()
        && !batches.isEmpty()
        && position < deliverUpTo
        && !isPaused(nowNanos)
        && hasRoom();
  }

  /** Nothing is left to hand over, but something is kept back that credit could release. */
  boolean starvesByCredit() {
    return fetchOffset > position && deliverUpTo <= position && hasRoom();
  }

  /**
   * Something is kept back that credit could release, though there may still be something to hand
   * over before it. A fetch that waits for new records would keep it back for as long as it waits.
   */
  boolean keepsBack() {
    return fetchOffset > Math.max(deliverUpTo, position) && !isAtCap();
  }

  /**
   * A broker sends nothing more of it, nor raises its limit. In a fetch that waits it would wait
   * with it, however soon it has room again.
   */
  boolean isAtCap() {
    return cap != 0 && deliverable() >= cap;
  }

  private boolean hasRoom() {
    return cap == 0 || unacknowledged < cap;
  }

  boolean hasPosition() {
    return lookup == null;
  }
}
