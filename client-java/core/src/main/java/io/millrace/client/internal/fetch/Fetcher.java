package io.millrace.client.internal.fetch;

import com.google.protobuf.ByteString;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordView;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Fetches a changing set of partitions in the background and delivers their records on demand.
 * Readers and consumers are both built on this class.
 *
 * <p>Each record returned by {@link #take} uses one credit until it is {@linkplain Handle#release
 * released}. The credit in use never exceeds the prefetch limit, regardless of batch sizes. {@code
 * FairCredit} divides it among the partitions.
 *
 * <p>Only one thread at a time may take, await or seek. All other methods are thread-safe.
 */
public final class Fetcher {

  /** How long released credit may accumulate while all workers are busy. */
  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(4);

  /** Decides whether a record is delivered. Called by {@link #take} without the fetcher's lock. */
  public interface Filter {
    /** Called only inside {@link #checkBatch}. */
    Verdict check(RecordView record);

    /**
     * Runs the checks for one batch, so that a filter that needs a lock can take it only once.
     * Returns their result, which is whether the partition was paused.
     */
    default boolean checkBatch(Supplier<Boolean> checks) {
      return checks.get();
    }
  }

  /** The decision of a {@link Filter}. */
  public enum Verdict {
    DELIVER,
    /** Drops the record without using credit. */
    SKIP,
    /** Pauses the partition before this record until {@link Handle#resume}. */
    PAUSE
  }

  /** A record and the handle through which its credit is released. */
  public record Delivery(Handle handle, ConsumerRecord<byte[], byte[]> record) {}

  /**
   * A snapshot of one partition.
   *
   * @param position the offset of the next record to deliver
   * @param outOfCredit whether more records can be delivered only after some are released
   * @param recordsLost how many records were skipped because of retention
   * @param failure the error that has stopped the partition, or null
   */
  public record Status(
      long position,
      boolean paused,
      boolean outOfCredit,
      long recordsLost,
      @Nullable MillraceException failure) {}

  /** The approximate heap usage of a header, without its bytes. */
  private static final int HEADER_BYTES = 96;

  private final MetadataCache metadata;
  private final FetchState state;
  private final FetchSender sender;
  private final FetchCollector collector;
  private volatile boolean workersBusy;
  private volatile boolean lingering;
  private long maxUnacknowledged;

  /** Creates a fetcher for a group member, or for a reader if both names are empty. */
  public Fetcher(ClientContext context, ReaderConfig config, String group, String member) {
    this.metadata = context.metadata();
    this.state = new FetchState(config.prefetch());
    this.sender = new FetchSender(context, config, state, group, member);
    this.collector = new FetchCollector(state, config);
  }

  /** Returns the approximate heap usage of a record's key, value and headers. */
  public static long sizeOf(ConsumerRecord<byte[], byte[]> record) {
    return sizeOf(record.key(), record.value(), record.storedHeaders());
  }

  static long sizeOf(byte @Nullable [] key, byte @Nullable [] value, List<Header> headers) {
    long size = length(key) + length(value);
    for (Header header : headers) {
      size += HEADER_BYTES + header.key().length() + length(header.value());
    }
    return size;
  }

  private static long length(byte @Nullable [] array) {
    return array == null ? 0 : array.length;
  }

  /** Returns a record of a batch together with the partition that it was read from. */
  public static ConsumerRecord<byte[], byte[]> toConsumerRecord(
      TopicPartition tp, RecordView record) {
    return new ConsumerRecord<>(
        tp.topic(),
        tp.partition(),
        record.offset(),
        record.timestamp(),
        record.key(),
        record.value(),
        record.headers());
  }

  /** Starts fetching a claimed partition at {@code offset}, replacing any earlier handle for it. */
  public Handle add(
      TopicPartition partition, ByteString topicId, long offset, long claimEpoch, Filter filter) {
    Cursor cursor = new Cursor(partition);
    cursor.topicId = topicId;
    cursor.claimEpoch = claimEpoch;
    cursor.seek(offset);
    Handle handle = add(cursor, filter);
    sender.scheduleSend(0);
    return handle;
  }

  /** Adds a reader's partition. Sends no request, because the application may seek first. */
  Handle add(TopicPartition partition, OffsetSpec start) {
    Cursor cursor = new Cursor(partition);
    cursor.seek(start);
    return add(cursor, record -> Verdict.DELIVER);
  }

  private Handle add(Cursor cursor, Filter filter) {
    cursor.handle = new Handle(cursor, filter);
    state.update(
        () -> {
          Cursor previous = state.cursors.get(cursor.partition);
          if (previous != null) {
            state.remove(previous);
          }
          state.cursors.put(cursor.partition, cursor);
        });
    metadata.track(cursor.partition.topic());
    return cursor.handle;
  }

  /** Sets the size of the assignment, so that credit is reserved for partitions not yet added. */
  public void expectPartitions(int count) {
    state.update(() -> state.expectedPartitions = count);
  }

  /** Returns up to {@code maxRecords} buffered records without blocking. */
  public List<Delivery> take(int maxRecords) {
    List<Delivery> records =
        state.withLock(
            () -> {
              List<Delivery> collected = collector.collect(maxRecords, Ticks.now());
              state.readAhead.delivered(collected.size(), Ticks.now());
              checkCredit();
              return collected;
            });
    if (!state.withLock(state::allFetching)) {
      sender.send();
    }
    return records;
  }

  private void checkCredit() {
    maxUnacknowledged = Math.max(maxUnacknowledged, state.unacknowledged());
    if (maxUnacknowledged > state.prefetch.records()) {
      throw new IllegalStateException(
          maxUnacknowledged + " unacknowledged records exceed " + state.prefetch);
    }
  }

  /** Waits for work for {@link #take}, a partition failure, {@link #wakeup} or the timeout. */
  public void await(long timeoutNanos) throws InterruptedException {
    awaitUntil(
        () ->
            consumeWakeup() || collector.hasDeliverableRecords()
                ? 0
                : collector.nanosUntilRoom(Ticks.now()),
        timeoutNanos);
  }

  private boolean consumeWakeup() {
    boolean woken = state.woken;
    state.woken = false;
    return woken;
  }

  /** Waits until {@code nanosLeft} returns 0. It is asked again after every change. */
  private void awaitUntil(LongSupplier nanosLeft, long timeoutNanos) throws InterruptedException {
    state.lock.lockInterruptibly();
    try {
      long remaining = timeoutNanos;
      long wait;
      while ((wait = Math.min(nanosLeft.getAsLong(), remaining)) > 0 && !state.closed) {
        remaining -= wait - state.changed.awaitNanos(wait);
      }
    } finally {
      state.lock.unlock();
    }
  }

  /** Ends the current or the next {@link #await}. */
  public void wakeup() {
    state.update(() -> state.woken = true);
  }

  /** Releases the credit of every delivered record. */
  void releaseAll() {
    state.update(
        () -> {
          state.orphaned = 0;
          for (Cursor cursor : state.cursors.values()) {
            cursor.processed = cursor.position;
            cursor.unacknowledged = 0;
            cursor.unacknowledgedBytes = 0;
          }
        });
  }

  /** Sends the fetches and offset lookups that are due. */
  void sendRequests() {
    sender.send();
  }

  /** While all workers are busy, releases are batched instead of causing one request each. */
  public void setWorkersBusy(boolean busy) {

    workersBusy = busy;
    if (!busy && lingering) {
      lingering = false;
      sender.scheduleSend(0);
    }
  }

  /** Returns how many records were skipped because retention had deleted them. */
  public long recordsLost() {
    return state.withLock(() -> state.recordsLost);
  }

  /** Returns the limit of {@link #unacknowledged}. */
  public int prefetchRecords() {
    return state.prefetch.records();
  }

  /** Returns the credit in use, in records. */
  public long unacknowledged() {
    return state.withLock(state::unacknowledged);
  }

  /** Returns the highest value that {@link #unacknowledged} has had. */
  public long maxUnacknowledged() {
    return state.withLock(() -> maxUnacknowledged);
  }

  boolean isClosed() {
    return state.closed;
  }

  public void close() {
    sender.close();
    state.update(
        () -> {
          state.closed = true;
          List.copyOf(state.cursors.values()).forEach(state::remove);
        });
  }

  /** Controls one partition. It remains safe to use after the partition is removed. */
  public final class Handle {
    private final Cursor cursor;
    private final Filter filter;

    private Handle(Cursor cursor, Filter filter) {
      this.cursor = cursor;
      this.filter = filter;
    }

    TopicPartition partition() {
      return cursor.partition;
    }

    public Filter filter() {
      return filter;
    }

    /** Releases credit. All records below the offset {@code processedUpTo} are acknowledged. */
    public void release(int records, long bytes, long processedUpTo) {
      state.update(
          () -> {
            cursor.processed = Math.max(cursor.processed, processedUpTo);
            long own = Math.min(records, cursor.unacknowledged);
            cursor.unacknowledged -= own;
            cursor.unacknowledgedBytes -= bytes;
            state.orphaned -= Math.min(records - own, state.orphaned);
            // If records are buffered, the take that delivers them sends the next fetch.
            if (state.awaitingCredit && cursor.batches.isEmpty()) {
              lingering = workersBusy && state.unacknowledged() > state.prefetch.records() * 3L / 4;
              sender.scheduleSend(lingering ? LINGER_NANOS : 0);
            }
          });
    }

    /** Stops fetching and delivery until {@link #resume}. */
    public void pause() {
      state.update(() -> cursor.paused = true);
    }

    public void resume() {
      state.update(
          () -> {
            if (cursor.paused) {
              cursor.paused = false;
              sender.scheduleSend(0);
            }
          });
    }

    /** Stops fetching permanently. Delivered records use credit until they are released. */
    public void remove() {
      state.update(() -> state.remove(cursor));
      sender.scheduleSend(0);
    }

    void seek(long offset) {
      state.update(() -> cursor.seek(offset));
      metadata.track(cursor.partition.topic());
    }

    void seek(OffsetSpec spec) {
      state.update(() -> cursor.seek(spec));
    }

    void fail(MillraceException failure) {
      state.update(() -> state.fail(cursor, failure));
    }

    /** Waits for a pending offset lookup and returns whether the position is known. */
    boolean awaitPosition(long timeoutNanos) throws InterruptedException {
      if (!state.withLock(cursor::hasPosition)) {
        sender.send();
        awaitUntil(
            () -> cursor.hasPosition() || cursor.failure != null ? 0 : Ticks.NEVER, timeoutNanos);
      }
      return state.withLock(cursor::hasPosition);
    }

    /** Returns true if the topic was not found, or has been deleted and created again. */
    boolean isTopicGone() {
      TopicView topic = metadata.view().topic(cursor.partition.topic());
      return status().failure() instanceof UnknownTopicException
          || (topic != null && state.withLock(() -> cursor.isRecreated(topic)));
    }

    public Status status() {
      return state.withLock(
          () ->
              new Status(
                  cursor.position,
                  cursor.paused,
                  cursor.outOfCredit,
                  cursor.recordsLost,
                  cursor.failure));
    }

    /** Returns one line with the position, the current activity and the last error. */
    public String health() {
      return state.withLock(() -> cursor.describe(Ticks.now()));
    }

    /** Returns true from a retriable error until the next successful fetch. */
    public boolean isRetrying() {
      return state.withLock(() -> !cursor.lastError.isEmpty());
    }

    /** Returns true if the partition is healthy and only waits for new records. */
    public boolean isIdle() {
      return state.withLock(() -> cursor.isIdle());
    }
  }
}
