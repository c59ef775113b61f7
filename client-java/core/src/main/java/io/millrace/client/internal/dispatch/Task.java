package io.millrace.client.internal.dispatch;

import static java.util.Objects.requireNonNull;

import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The processing state of one record. Guarded by the session lock. */
final class Task {

  final PendingRecord pending;

  /** Orders the tasks of a batch as they were fetched. */
  final long sequence;

  final long arrivedNanos;

  KeyQueues.@Nullable KeyQueue<Task> queue;

  /** The tasks with which this one was started, or null unless it is waiting for an outcome. */
  @Nullable List<Task> batch;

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

  /** Call this only once the task is scheduled. */
  KeyQueues.KeyQueue<Task> queue() {
    return requireNonNull(queue);
  }
}
