package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;

/** The processing state of one record. Guarded by the session lock. */
final class Task {

  final PendingRecord pending;
  OrderingKey key;

  /** The running queue whose head this task is. Null if polling has bypassed the key queues. */
  KeyQueues.KeyQueue<Task> queue;

  /** Failed attempts since the record was fetched. */
  int failures;

  long firstFailureMillis;

  /** Whether the application is processing the record. */
  boolean inFlight;

  // The start of the current attempt.
  int circuitPhase;
  long startedNanos;

  boolean timeoutLogged;

  Task(PendingRecord pending, Ordering ordering) {
    this.pending = pending;
    this.key = OrderingKey.of(ordering, pending.partition().originTopic(), pending.record());
  }

  AssignedPartition partition() {
    return pending.partition();
  }

  ConsumerRecord<byte[], byte[]> record() {
    return pending.record();
  }

  @Override
  public String toString() {
    return pending.toString();
  }
}
