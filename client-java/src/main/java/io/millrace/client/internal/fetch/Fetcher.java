package io.millrace.client.internal.fetch;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.OffsetLookup;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordView;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The records of the partitions that a member of a group holds: the reader's way of fetching, with
 * claims, records processed in any order, and partitions that come and go.
 *
 * <p>CreditNeverExceeded: records taken with {@link #take} and not given back with {@link
 * #processed} are never more than the prefetch, whatever brokers send. Counted here, for every
 * record; with {@code -Dmillrace.checks=true} more is an error.
 *
 * <p>Threads: take and await by one thread at a time, the rest from any. A gate is called by take,
 * without a lock of the feed.
 */
public final class Fetcher {

  private static final Logger LOG = LoggerFactory.getLogger(Fetcher.class);
  private static final boolean CHECKS = Boolean.getBoolean("millrace.checks");

  /** So long credit may be gathered where nobody waits for it. */
  private static final long GATHER_MILLIS = 4;

  /** Of the prefetch: this share of it is never kept back to gather more. */
  private static final int GATHERED_SHARE = 8;

  /** Says of each record whether it may be handed over. */
  public interface Filter {

    /** It goes to the application. */
    long DELIVER = 0;

    /** It is passed over, and costs nothing. */
    long SKIP = -1;

    /**
     * {@link #DELIVER}, {@link #SKIP}, or a time in {@link Ticks} until which the partition stops
     * before this record; {@link Ticks#NEVER} = until {@link Handle#resume}.
     */
    long check(RecordView record);
  }

  /** A record with the partition that it came from. */
  public record Delivery(Handle handle, ConsumerRecord<byte[], byte[]> record) {}

  private final ReaderConfig config;
  private final FetchState state = new FetchState();
  private final FetchSender fetches;
  private final FetchCollector handover;
  private final ClientContext context;
  private final int capPerPartition;
  private final AtomicBoolean pumpDue = new AtomicBoolean();
  private final AtomicBoolean pumpLaterDue = new AtomicBoolean();
  private volatile boolean relaxed;
  private long maxUnacknowledged;

  /**
   * @param capPerPartition records in hand of one partition at most; 0 = only the prefetch counts
   */
  public Fetcher(
      ClientContext context,
      ReaderConfig config,
      int capPerPartition,
      String group,
      String member) {
    this.context = context;
    this.config = config;
    this.capPerPartition = capPerPartition;
    OffsetLookup offsets = context.offsets();
    this.fetches =
        new FetchSender(context, config, state, offsets, new GroupIdentity(group, member));
    this.handover = new FetchCollector(config, state, fetches::pump);
  }

  /** One partition from when it was added until it is removed; later calls do no harm. */
  public final class Handle {
    private final Cursor cursor;

    private Handle(Cursor cursor) {
      this.cursor = cursor;
    }

    public Filter filter() {
      return cursor.gate;
    }

    /** Taken by retention before they were read, and passed over. */
    public long recordsLost() {
      state.lock.lock();
      try {
        return cursor.recordsLost;
      } finally {
        state.lock.unlock();
      }
    }

    /** Gives credit back. */
    public void release(int records, long processedUpTo) {
      boolean gather;
      state.lock.lock();
      try {
        cursor.processed = Math.max(cursor.processed, processedUpTo);
        long own = Math.min(records, cursor.unacknowledged);
        cursor.unacknowledged -= own;
        state.stray -= Math.min(records - own, state.stray);
        state.changed.signalAll();
        long free = config.prefetchRecords() - state.inHand();
        gather = relaxed && free * GATHERED_SHARE < config.prefetchRecords();
      } finally {
        state.lock.unlock();
      }
      if (gather) {
        pumpLater();
      } else {
        pumpSoon();
      }
    }

    /** False when no credit is left. */
    public boolean tryAcquire() {
      state.lock.lock();
      try {
        if (state.inHand() + state.reserved >= config.prefetchRecords()) {
          return false;
        }
        if (isCurrent()) {
          cursor.unacknowledged++;
        } else {
          state.stray++;
        }
        noteInHand();
        return true;
      } finally {
        state.lock.unlock();
      }
    }

    /** Nothing more is handed over until {@link #resume}. */
    public void pause() {
      locked(() -> cursor.pause(Ticks.NEVER));
    }

    /** Ends a hold without a time; one until a time ends by itself. */
    public void resume() {
      boolean ended;
      state.lock.lock();
      try {
        ended = cursor.pausedUntilNanos == Ticks.NEVER;
        if (ended) {
          cursor.resume();
          state.changed.signalAll();
        }
      } finally {
        state.lock.unlock();
      }
      if (ended) {
        pumpSoon();
      }
    }

    /** Records in hand count until they are processed; nothing else of it remains. */
    public void remove() {
      locked(
          () -> {
            if (isCurrent()) {
              state.cursors.remove(cursor.partition);
              cursor.generation++;
              state.stray += cursor.unacknowledged;
              cursor.unacknowledged = 0;
              cursor.batches.clear();
            }
          });
      pumpSoon();
    }

    /** The next offset to be handed over. */
    public long position() {
      state.lock.lock();
      try {
        return cursor.position;
      } finally {
        state.lock.unlock();
      }
    }

    /** What stops the partition for good; null = nothing does. */
    public MillraceException failure() {
      state.lock.lock();
      try {
        return cursor.failure;
      } finally {
        state.lock.unlock();
      }
    }

    /** Why nothing arrives of it. */
    public String health() {
      state.lock.lock();
      try {
        return HealthText.of(cursor, Ticks.now());
      } finally {
        state.lock.unlock();
      }
    }

    /** True when it waits for new records, and {@link #health} has nothing else to tell. */
    public boolean isIdle() {
      state.lock.lock();
      try {
        return HealthText.isIdle(cursor, Ticks.now());
      } finally {
        state.lock.unlock();
      }
    }

    private boolean isCurrent() {
      return state.cursors.get(cursor.partition) == cursor;
    }
  }

  /** Begins to fetch at that offset; replaces what was there of the partition. */
  public Handle add(
      TopicPartition partition, ByteString topicId, long offset, long claimEpoch, Filter filter) {
    Cursor cursor = new Cursor(partition);
    cursor.topicId = topicId;
    cursor.claimEpoch = claimEpoch;
    cursor.gate = filter;
    cursor.cap = capPerPartition;
    cursor.seek(offset);
    cursor.part = new Handle(cursor);
    return added(cursor);
  }

  private Handle added(Cursor cursor) {
    locked(
        () -> {
          Cursor before = state.cursors.put(cursor.partition, cursor);
          if (before != null) {
            before.generation++;
            state.stray += before.unacknowledged;
            before.unacknowledged = 0;
          }
        });
    context.metadata().want(cursor.partition.topic());
    pumpSoon();
    return cursor.part;
  }

  /** What can be had now; each record's gate has let it through. */
  public List<Delivery> take(int most) {
    long room;
    state.lock.lock();
    try {
      state.woken = false;
      room = Math.max(0, Math.min(most, config.prefetchRecords() - state.inHand()));
      state.reserved = room;
    } finally {
      state.lock.unlock();
    }
    List<Delivery> records = new ArrayList<>();
    try {
      if (room > 0) {
        handover.collect(
            (int) room, (cursor, record) -> records.add(new Delivery(cursor.part, record)));
      }
    } finally {
      locked(
          () -> {
            state.reserved = 0;
            noteInHand();
          });
    }
    // Also without a record: a partition may have been put on hold, and leaves room for others.
    fetches.pump();
    return records;
  }

  private void noteInHand() {
    long unacknowledged = state.inHand();
    maxUnacknowledged = Math.max(maxUnacknowledged, unacknowledged);
    if (CHECKS && unacknowledged > config.prefetchRecords()) {
      throw new IllegalStateException(
          "CreditNeverExceeded: "
              + unacknowledged
              + " records in hand of "
              + config.prefetchRecords());
    }
  }

  /** Waits until something can be taken, {@link #wakeup}, a failure, or the time is over. */
  public void await(long timeoutNanos) throws InterruptedException {
    fetches.pump();
    long deadline = Ticks.now() + timeoutNanos;
    state.lock.lockInterruptibly();
    try {
      while (!state.woken && !state.isClosed() && !isAnythingReady()) {
        long left = deadline - Ticks.now();
        if (left <= 0) {
          return;
        }
        state.changed.awaitNanos(left);
      }
      state.woken = false;
    } finally {
      state.lock.unlock();
    }
  }

  private boolean isAnythingReady() {
    boolean credit = state.inHand() < config.prefetchRecords();
    long now = Ticks.now();
    for (Cursor cursor : state.cursors.values()) {
      if (credit && cursor.isReady(now)) {
        return true;
      }
    }
    return false;
  }

  /** Ends an {@link #await}, or else the next one. */
  public void wakeup() {
    locked(
        () -> {
          state.woken = true;
          state.changed.signalAll();
        });
  }

  public long recordsLost() {
    state.lock.lock();
    try {
      return state.recordsLost;
    } finally {
      state.lock.unlock();
    }
  }

  /** Records that the application has and has not processed. */
  public long unacknowledged() {
    state.lock.lock();
    try {
      return state.inHand();
    } finally {
      state.lock.unlock();
    }
  }

  /** The largest number of records in hand that there ever was. */
  public long maxUnacknowledged() {
    state.lock.lock();
    try {
      return maxUnacknowledged;
    } finally {
      state.lock.unlock();
    }
  }

  /**
   * While everybody has enough to do, credit is gathered for a moment before more is asked for:
   * otherwise every single record processed would become a request.
   */
  public void setWorkersBusy(boolean on) {
    boolean was = relaxed;
    relaxed = on;
    if (was && !on && pumpLaterDue.get()) {
      pumpSoon();
    }
  }

  private void pumpLater() {
    if (pumpLaterDue.compareAndSet(false, true)) {
      try {
        context
            .connections()
            .timer()
            .schedule(
                () -> {
                  pumpLaterDue.set(false);
                  fetches.pump();
                },
                GATHER_MILLIS,
                TimeUnit.MILLISECONDS);
      } catch (RejectedExecutionException e) {
        LOG.debug("the client is closed: no further fetches");
      }
    }
  }

  /** Many calls become one pump, on an event loop. */
  private void pumpSoon() {
    if (pumpDue.compareAndSet(false, true)) {
      try {
        context
            .connections()
            .timer()
            .execute(
                () -> {
                  pumpDue.set(false);
                  fetches.pump();
                });
      } catch (RejectedExecutionException e) {
        LOG.debug("the client is closed: no further fetches");
      }
    }
  }

  private void locked(Runnable action) {
    ReentrantLock lock = state.lock;
    lock.lock();
    try {
      action.run();
    } finally {
      lock.unlock();
    }
  }

  public void close() {
    fetches.close();
  }
}
