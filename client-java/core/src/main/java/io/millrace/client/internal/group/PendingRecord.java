package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.serialization.Serde;

/**
 * A record that has been taken from the fetcher and not yet acknowledged or abandoned. It holds one
 * unit of prefetch credit. Guarded by the session lock.
 */
public final class PendingRecord {

  private final AssignedPartition partition;
  private final ConsumerRecord<byte[], byte[]> record;
  private volatile ConsumerRecord<?, ?> deserialized;
  private boolean settled;

  /** The acks of the unfinished transaction that includes this record, or null. */
  TransactionAcks transaction;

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

  /**
   * Returns the record as the application sees it. Every attempt gets the same instance, which
   * identifies the record in an acknowledgement. Called without the session lock.
   */
  @SuppressWarnings("unchecked") // A member always passes the same serdes.
  public <K, V> ConsumerRecord<K, V> deserialize(Serde<K> keys, Serde<V> values) {
    if (deserialized == null) {
      deserialized =
          record.withKeyValue(keys.deserialize(record.key()), values.deserialize(record.value()));
    }
    return (ConsumerRecord<K, V>) deserialized;
  }

  /** Returns the result of {@link #deserialize}, or null if it has not succeeded. */
  public ConsumerRecord<?, ?> deserialized() {
    return deserialized;
  }

  /** Returns whether the result no longer matters, because the record will be redelivered. */
  public boolean isStale() {
    return !partition.isClaimed() && !partition.atMostOnce;
  }

  boolean isSettled() {
    return settled;
  }

  /** Stops tracking the record and releases its credit. Idempotent. */
  void settle() {
    if (stopTracking()) {
      partition.releaseCredit(1);
    }
  }

  /** Returns true on the first call, whose caller must release the record's credit. */
  boolean stopTracking() {
    if (settled) {
      return false;
    }
    settled = true;
    partition.pendingRecords--;
    if (partition.manualAck) {
      partition.awaitingAck.remove(record.offset());
    }
    return true;
  }

  @Override
  public String toString() {
    return "offset " + record.offset() + " of " + partition;
  }
}
