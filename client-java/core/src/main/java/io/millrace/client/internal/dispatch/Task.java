package io.millrace.client.internal.dispatch;

import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import java.util.List;

/** The processing state of one record. Guarded by the session lock. */
final class Task {

  final PendingRecord pending;

  /** Orders the tasks of a batch as they were fetched. */
  final long sequence;

  final long arrivedNanos;

  KeyQueues.KeyQueue<Task> queue;

  /** The tasks with which this one was started, or null unless it is waiting for an outcome. */
  List<Task> batch;

  /** Failed attempts since the record was fetched. */
  int failures;

  /** Whether the record has failed or was postponed. */
  boolean isRetry;

  long firstFailureMillis;

  Task(PendingRecord pending, long sequence, long arrivedNanos) {
    this.pending = pending;
    this.sequence = sequence;
    this.arrivedNanos = arrivedNanos;
  }

  AssignedPartition partition() {
    return pending.partition();
  }

  @SuppressWarnings("ReferenceEquality") // Another batch may have the same tasks by now.
  boolean isIn(List<Task> started) {
    return batch == started;
  }

  @Override
  public String toString() {
    return pending.toString();
  }
}
