package io.millrace.client.internal.dispatch;

import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.HandlerCall;

/** The processing state of one record. Guarded by the session lock. */
final class Task {

  final PendingRecord pending;

  /** The running queue whose head this task is. */
  KeyQueues.KeyQueue<Task> queue;

  /** Failed attempts since the record was fetched. */
  int failures;

  long firstFailureMillis;

  // The current attempt.
  HandlerCall call;
  int circuitPhase;
  long startedNanos;

  boolean timeoutLogged;

  Task(PendingRecord pending) {
    this.pending = pending;
  }

  AssignedPartition partition() {
    return pending.partition();
  }

  @Override
  public String toString() {
    return pending.toString();
  }
}
