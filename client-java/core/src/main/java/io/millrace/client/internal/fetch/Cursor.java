package io.millrace.client.internal.fetch;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The position, buffered batches and error state of one assigned partition.
 *
 * <pre>
 *   ... delivered ... | ... buffered ... | ... still on the broker ...
 *                  position         fetchOffset
 * </pre>
 *
 * <p>Guarded by the lock of {@link FetchState}.
 */
final class Cursor {

  private static final Backoff BACKOFF = new Backoff(20, 500);

  /** A fetched batch. It stays compressed until its first record is delivered. */
  static final class Batch {
    final ByteBuffer bytes;
    final long baseOffset;

    /** The offset after this batch and any aborted records that follow it. */
    long nextOffset;

    /** The next records, or null if they must be decoded. Used only by the collecting thread. */
    @Nullable DecodedBatch decoded;

    /** The number of undelivered records. Before decoding, it is an upper bound. */
    private long remaining;

    Batch(ByteBuffer bytes) {
      this.bytes = bytes;
      this.baseOffset = BatchHeader.baseOffset(bytes, 0);
      this.nextOffset = baseOffset + BatchHeader.lastOffsetDelta(bytes, 0) + 1;
    }
  }

  final TopicPartition partition;
  final ArrayDeque<Batch> batches = new ArrayDeque<>();

  /** The topic's id when it was first seen, or null until then. */
  @Nullable ByteString topicId;

  /** The epoch of the consumer's claim, or 0 for a reader. */
  long claimEpoch;

  @SuppressWarnings("NullAway.Init") // Set by Fetcher.add.
  Fetcher.Handle handle;

  /** Incremented when the buffer is discarded, so that work begun earlier is ignored. */
  int generation;

  long lastSeekNanos;

  /** The position to look up, or null if {@link #position} is valid. */
  @Nullable OffsetSpec lookup;

  boolean lookingUp;
  long position;
  long fetchOffset;
  long lastFetchedTerm;
  long bufferedBytes;

  /** All records below this offset are acknowledged. */
  long processed;

  /** Delivered records that still use credit. */
  long unacknowledged;

  /** The {@linkplain Fetcher#sizeOf size} of those records. */
  long unacknowledgedBytes;

  /** Whether the last delivery has used up the credit, with nothing to expect from the others. */
  boolean outOfCredit;

  /** True unless the last response reached the end of the log. */
  boolean mayHaveBacklog;

  /** Sequence numbers from {@link FetchState#nextTurn}, used to serve partitions round-robin. */
  long lastFetchTurn;

  long lastDeliveryTurn;

  /** The turn at which the first batch found no room to be decoded, or 0. */
  long waitingTurn;

  boolean paused;

  /** The request that currently includes this partition, or null. */
  @Nullable InFlightFetch fetch;

  long retryAtNanos;
  int failures;

  /** A broker that may have lost the leadership, or 0. */
  int suspectedLeader;

  /** The last retriable error, or empty. */
  String lastError = "";

  /** The error that stops this partition until the application seeks, or null. */
  @Nullable MillraceException failure;

  /** The base offset of a batch that could not be decoded, or -1. */
  long unreadableOffset = -1;

  int unreadableAttempts;
  long recordsLost;

  /** Counted separately from the offsets, which have gaps after compaction. */
  private long bufferedRecords;

  private boolean awaitingMetadata;
  private long trimmedBelow;

  Cursor(TopicPartition partition) {
    this.partition = partition;
  }

  void seek(long offset) {
    reset();
    skipTo(offset);
    processed = offset;
    lookup = null;
  }

  void seek(OffsetSpec spec) {
    reset();
    discardBuffer();
    lookup = spec;
    lookingUp = false;
  }

  private void reset() {
    clearErrors();
    lastSeekNanos = Ticks.now();
    unacknowledged = 0;
    unacknowledgedBytes = 0;
    retryAtNanos = 0;
    failure = null;
    unreadableOffset = -1;
    unreadableAttempts = 0;
  }

  /** Moves the position without releasing the credit of delivered records. */
  void skipTo(long offset) {
    position = offset;
    discardBuffer();
  }

  void discardBuffer() {
    generation++;
    batches.clear();
    bufferedBytes = 0;
    bufferedRecords = 0;
    fetchOffset = position;
    lastFetchedTerm = 0;
    fetch = null;
    mayHaveBacklog = true;
  }

  void add(Batch batch) {
    batches.addLast(batch);
    bufferedBytes += batch.bytes.remaining();
    long records = Integer.toUnsignedLong(BatchHeader.recordCount(batch.bytes, 0)); // Unverified.
    setRemaining(batch, Math.min(records, batch.nextOffset - fetchOffset));
    fetchOffset = batch.nextOffset;
    // Compacted batches have no term.
    lastFetchedTerm = Math.max(0, BatchHeader.partitionLeaderEpoch(batch.bytes, 0));
  }

  /**
   * Steps over aborted records. The position passes them together with the preceding batch, or at
   * once if none is buffered.
   *
   * @param leaderTerm an upper bound of the records' terms. They may be newer than the last batch,
   *     whose term would then make the leader report that the log was truncated.
   */
  void skipAborted(long endOffset, long leaderTerm) {
    if (batches.isEmpty()) {
      position = endOffset;
    } else {
      batches.getLast().nextOffset = endOffset;
    }
    fetchOffset = endOffset;
    lastFetchedTerm = Math.max(0, leaderTerm);
  }

  /** Updates the number of undelivered records in a buffered batch. */
  void setRemaining(Batch batch, long records) {
    bufferedRecords += records - batch.remaining;
    batch.remaining = records;
  }

  /** Drops the newest batches until at most {@code maxBytes} remain. They are fetched again. */
  void trimBuffer(long maxBytes) {
    if (bufferedBytes <= maxBytes) {
      return;
    }
    trimmedBelow = Math.max(trimmedBelow, fetchOffset);
    while (bufferedBytes > maxBytes) {
      setRemaining(batches.getLast(), 0);
      bufferedBytes -= batches.removeLast().bytes.remaining();
    }
    // lastFetchedTerm stays valid, because it is an upper bound for every earlier offset.
    fetchOffset = batches.isEmpty() ? position : batches.getLast().nextOffset;
    fetch = null;
    mayHaveBacklog = true;
  }

  /** Returns true while the partition rereads records that {@link #trimBuffer} dropped. */
  boolean isRefetching() {
    return position < trimmedBelow;
  }

  /** Returns the number of records that are buffered or unacknowledged. */
  long inFlight() {
    return bufferedRecords + unacknowledged;
  }

  long bufferedRecords() {
    return bufferedRecords;
  }

  /** Returns how much credit the partition could use now. */
  long demand() {
    if (!isActive() || isWaitingForRoom()) {
      return unacknowledged;
    }
    boolean reachable = lastError.isEmpty() && suspectedLeader == 0;
    return mayHaveBacklog && reachable ? Long.MAX_VALUE : inFlight();
  }

  boolean isActive() {
    return failure == null && hasPosition() && !paused;
  }

  boolean canDeliver() {
    return isActive() && !batches.isEmpty() && waitingTurn == 0;
  }

  /** Returns true if the first batch waits for room in the {@link DecodeBudget}. */
  boolean isWaitingForRoom() {
    return waitingTurn != 0 && isActive() && !batches.isEmpty();
  }

  /** Returns the decoded records of the first batch, or null. No other batch has any. */
  @Nullable DecodedBatch decoded() {
    return batches.isEmpty() ? null : batches.getFirst().decoded;
  }

  long decodedBytes() {
    DecodedBatch decoded = decoded();
    return decoded == null ? 0 : decoded.bytes();
  }

  /** Moves the position to the first undelivered record of the first batch, or past the batch. */
  void advance() {
    Batch batch = batches.getFirst();
    DecodedBatch decoded = requireNonNull(batch.decoded);
    setRemaining(batch, decoded.undelivered());
    if (decoded.undelivered() == 0) {
      position = batch.nextOffset;
      bufferedBytes -= batches.removeFirst().bytes.remaining();
    } else {
      position = decoded.nextOffset();
      if (decoded.isEmpty()) {
        batch.decoded = null;
      }
    }
  }

  boolean hasPosition() {
    return lookup == null;
  }

  /** Returns true if the topic was deleted and {@code current} has taken its name. */
  boolean isRecreated(TopicView current) {
    return topicId != null && !topicId.equals(current.id());
  }

  /** Returns the leader's id, or {@code NO_LEADER} if the leader or its address is unknown. */
  int leader(ClusterView view) {
    TopicView topic = view.topic(partition.topic());
    int leader = topic == null ? TopicView.NO_LEADER : topic.leader(partition.partition());
    return view.broker(leader) == null ? TopicView.NO_LEADER : leader;
  }

  /** Records a retriable error and backs off for at least {@code throttleMillis}. */
  void retryLater(String error, int throttleMillis) {
    long throttleNanos = TimeUnit.MILLISECONDS.toNanos(throttleMillis);
    retryAtNanos = Ticks.now() + Math.max(BACKOFF.nanos(failures++), throttleNanos);
    lastError = error;
    awaitingMetadata = false;
  }

  void clearErrors() {
    failures = 0;
    suspectedLeader = 0;
    lastError = "";
  }

  void metadataMissing(String reason) {
    lastError = reason;
    awaitingMetadata = true;
  }

  void metadataAvailable() {
    if (awaitingMetadata) {
      lastError = "";
      awaitingMetadata = false;
    }
  }

  /** Returns true if the partition is healthy and only waits for new records. */
  boolean isIdle() {
    return isActive()
        && batches.isEmpty()
        && recordsLost == 0
        && lastError.isEmpty()
        && suspectedLeader == 0
        && !mayHaveBacklog;
  }

  /** Returns one line with the position, the current activity and the last error. */
  String describe(long now) {
    return partition
        + ": "
        + (hasPosition() ? "position " + position + "; " : "")
        + (recordsLost > 0 ? recordsLost + " records were lost to retention and skipped; " : "")
        + activity(now)
        + (failure != null || lastError.isEmpty() ? "" : " (" + lastError + ")");
  }

  private String activity(long now) {
    if (failure != null) {
      return "stopped: " + failure.getMessage();
    } else if (!hasPosition()) {
      return "looking up the position";
    } else if (paused) {
      return "paused";
    } else if (!batches.isEmpty()) {
      return bufferedRecords + " records buffered";
    } else if (fetch != null) {
      long millis = TimeUnit.NANOSECONDS.toMillis(now - fetch.sentNanos());
      return "fetching from broker " + fetch.broker() + " for " + millis + " ms";
    }
    return lastError.isEmpty() ? "waiting to fetch" : "retrying";
  }
}
