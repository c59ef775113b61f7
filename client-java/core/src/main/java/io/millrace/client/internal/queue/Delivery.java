package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.engine.HeldRecord;
import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.AcquiredRange;
import io.millrace.protocol.message.QueuePriority;

/**
 * One delivery of a record to this consumer. Guarded by the session's lock; times are in {@link
 * Ticks}.
 */
final class Delivery extends HeldRecord {

  /** What all deliveries of a record have in common. */
  record Job(String queue, int partition, long offset) {}

  final ConsumerRecord<byte[], byte[]> record;
  final long lease;
  final int count;
  final QueuePriority priority;

  /** Whether the record is dead if this attempt fails. It is then returned by a poll of its own. */
  final boolean lastAttempt;

  /** When the record arrived or, once the application has it, when it was taken. */
  long sinceNanos;

  /** The client's estimate of when the lease ends. The leader has the last word. */
  volatile long expiresNanos;

  /** When a polling application's time for the record ends. The lease is kept alive until then. */
  long deadlineNanos;

  /** Whether the source has failed the attempt at its deadline. */
  volatile boolean timedOut;

  /** Whether a handler has the record, and its attempt has not ended. */
  volatile boolean inCall;

  boolean extending;
  volatile boolean settled;

  Delivery(
      ConsumerRecord<byte[], byte[]> record,
      long lease,
      AcquiredRange range,
      QueuePriority priority,
      boolean lastAttempt) {
    this.lastAttempt = lastAttempt;
    this.priority = priority;
    this.record = record;
    this.lease = lease;
    this.count = range.getDeliveryCount();
    this.failures = count - 1;
    this.lane = range.getRedelivered() ? Lane.RETRY : Lane.NEW;
  }

  @Override
  public ConsumerRecord<byte[], byte[]> record() {
    return record;
  }

  /** Returns whether the lease has ended, with no extension on its way. */
  boolean hasExpired(long nowNanos) {
    return nowNanos >= expiresNanos && !extending;
  }

  Job job(String queue) {
    return new Job(queue, record.partition(), record.offset());
  }

  long bytes() {
    return Fetcher.sizeOf(record);
  }
}
