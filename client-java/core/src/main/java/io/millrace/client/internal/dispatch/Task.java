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

  /** The number of attempts, at any record, that had started when this one first failed. */
  long attemptsAtFirstFailure = Long.MAX_VALUE;

  /** Whether this record waited behind one that has failed for good. */
  boolean followsFailure;

  // The current attempt.
  long attempt;
  HandlerCall call;
  int circuitPhase;
  long startedNanos;

  boolean timeoutLogged;

  /** Whether another record of the partition has run successfully since this one first failed. */
  boolean othersSucceed;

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
