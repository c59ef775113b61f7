package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.engine.HeldRecord;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.util.Ticks;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A record that has been taken from the fetcher and not yet acknowledged or abandoned. It holds one
 * unit of prefetch credit, unless it is parked. Guarded by the session lock.
 */
public final class PendingRecord extends HeldRecord {

  /** The approximate heap usage of a record without its contents. */
  private static final int PARKED_BYTES = 256;

  /** Orders the records of a batch as they were fetched. */
  public long sequence;

  public long arrivedNanos;

  /** When the record first failed or was deferred, or {@link Ticks#NEVER}. */
  public long failingSinceNanos = Ticks.NEVER;

  /** Whether the record gets its final action, which is not a success for the stall monitor. */
  public boolean givenUp;

  /** What the running call of a transactional handler has done, or null. */
  public volatile @Nullable Object result;

  private final AssignedPartition partition;
  private ConsumerRecord<byte[], byte[]> record;

  /** Weak, so that a record which the application drops without an ack does not stay in memory. */
  private volatile @Nullable WeakReference<ConsumerRecord<?, ?>> delivered;

  /** Whether the application has processed the record, and only its manual ack is missing. */
  boolean processed;

  private boolean committing;
  private boolean hasCredit = true;
  private boolean parked;
  private long extraBytes;
  private boolean settled;

  /** The acks of the unfinished transaction that includes this record, or null. */
  @Nullable TransactionAcks transaction;

  PendingRecord(AssignedPartition partition, ConsumerRecord<byte[], byte[]> record) {
    this.partition = partition;
    this.record = record;
    partition.pendingRecords++;
    if (partition.manualAck) {
      partition.awaitingAck.put(record.offset(), this);
    }
  }

  public AssignedPartition partition() {
    return partition;
  }

  @Override
  public ConsumerRecord<byte[], byte[]> record() {
    return record;
  }

  /** Returns the record for one attempt. Called without the session lock. */
  public <K, V> ConsumerRecord<K, V> decode(RecordDecoder<K, V> decoder) throws IOException {
    return remember(decoder.decode(record, failures + 1));
  }

  /**
   * See {@link RecordDecoder#decodeForPoll}. A record that has waited in its key's queue is still
   * copied, because that queue may be filed under the array that the application would get.
   */
  public <K, V> ConsumerRecord<K, V> decodeForPoll(RecordDecoder<K, V> decoder) throws IOException {
    boolean wasQueued = orderingKey != this; // GroupSource.add replaces it with the queue.
    return wasQueued ? decode(decoder) : remember(decoder.decodeForPoll(record, failures + 1));
  }

  private <K, V> ConsumerRecord<K, V> remember(ConsumerRecord<K, V> decoded) {
    if (partition.manualAck) {
      delivered = new WeakReference<>(decoded);
    }
    return decoded;
  }

  /** Returns the instance of the latest attempt, which identifies the record in a manual ack. */
  @Nullable ConsumerRecord<?, ?> delivered() {
    return delivered == null ? null : delivered.get();
  }

  /**
   * Frees the contents of a record that now only waits for its manual ack. Otherwise, an
   * application that acknowledges every 500 large records would reach the byte limit first, and
   * wait forever.
   */
  void awaitAck() {
    processed = true;
    if (settled) {
      return;
    }
    long bytes = Fetcher.sizeOf(record);
    record =
        new ConsumerRecord<>(
            record.topic(),
            record.partition(),
            record.offset(),
            record.timestampMillis(),
            null,
            null,
            List.of());
    partition.releaseCredit(0, bytes);
  }

  /**
   * Frees the credit of a record that waits for a retry, or behind one. Otherwise, one bad record
   * of a busy key would stop its partition. The record still counts against the byte limit.
   */
  public void park() {
    if (!parked && !settled) {
      parked = true;
      if (partition.parkedRecords++ == 0) {
        partition.parkedSinceNanos = Ticks.now();
      }
      returnCredit();
    }
  }

  private void returnCredit() {
    if (hasCredit) {
      hasCredit = false;
      extraBytes += PARKED_BYTES;
      partition.releaseCredit(1, -PARKED_BYTES);
    }
  }

  /**
   * Frees the credit of a record that a transactional handler has left for a later call to
   * acknowledge. Otherwise, the first halves of a join could keep the second halves out. Returns
   * false if the record has its ack.
   */
  boolean hold() {
    if (!isAcknowledged()) {
      processed = true;
      returnCredit();
    }
    return !isAcknowledged();
  }

  /** Reserves the record for an ack that is on its way. Returns false if it already has one. */
  public boolean beginCommit() {
    boolean free = !isAcknowledged();
    committing = true;
    processed = false;
    return free;
  }

  /** Returns whether the record is settled, or has an ack that waits for its transaction. */
  public boolean isAcknowledged() {
    return settled || committing;
  }

  /** Counts further memory against the byte limit, until the record is settled. */
  public void addBytes(long bytes) {
    if (!settled) {
      extraBytes += bytes;
      partition.releaseCredit(0, -bytes);
    }
  }

  public boolean isParked() {
    return parked;
  }

  /** Returns whether the result no longer matters, because the record will be redelivered. */
  public boolean isStale() {
    return !partition.isClaimed() && !partition.atMostOnce;
  }

  public boolean isSettled() {
    return settled;
  }

  /** Stops tracking the record and releases its credit. Idempotent. */
  void settle() {
    if (stopTracking()) {
      partition.releaseCredit(credit(), bytes());
    }
  }

  int credit() {
    return hasCredit ? 1 : 0;
  }

  /** Returns how much of the byte limit the record takes. */
  long bytes() {
    return Fetcher.sizeOf(record) + extraBytes;
  }

  /** Returns whether the caller must release the record's credit. Idempotent. */
  boolean stopTracking() {
    if (settled) {
      return false;
    }
    settled = true;
    partition.pendingRecords--;
    if (partition.manualAck) {
      partition.awaitingAck.remove(record.offset());
    }
    partition.parkedRecords -= parked ? 1 : 0;
    return true;
  }
}
