package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.handle.Failure;
import io.millrace.client.internal.handle.RecordDecoder;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A record that has been taken from the fetcher and not yet acknowledged or abandoned. It holds one
 * unit of prefetch credit, unless it is parked. Guarded by the session lock.
 */
public final class PendingRecord {

  private final AssignedPartition partition;
  private ConsumerRecord<byte[], byte[]> record;

  /** Weak, so that a record which the application drops without an ack does not stay in memory. */
  private volatile @Nullable WeakReference<ConsumerRecord<?, ?>> delivered;

  private boolean parked;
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

  public ConsumerRecord<byte[], byte[]> record() {
    return record;
  }

  /** Returns the record for one attempt. Called without the session lock. */
  public <K, V> ConsumerRecord<K, V> decode(RecordDecoder<K, V> decoder) throws IOException {
    ConsumerRecord<K, V> decoded = decoder.decode(record);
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
  public void releaseContents() {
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
    if (parked) {
      partition.session.parked().add(0, -bytes);
    } else {
      partition.releaseCredit(0, bytes);
    }
  }

  /** Exchanges the record's credit for room among the {@link ParkedRecords}, if there is any. */
  public void park() {
    if (!parked && !settled && !partition.session.parked().isFull()) {
      parked = true;
      partition.session.parked().add(1, Fetcher.sizeOf(record));
      partition.releaseCredit(1, Fetcher.sizeOf(record));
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
      partition.releaseCredit(1, Fetcher.sizeOf(record));
    }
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
    if (parked) {
      partition.session.parked().add(-1, -Fetcher.sizeOf(record));
    }
    return !parked;
  }

  @Override
  public String toString() {
    return Failure.describe(record);
  }
}
