package io.millrace.client.internal.group;

import java.util.List;

/**
 * Passes a {@link GroupSession}'s records to the application. Called with the session lock held.
 */
public interface Dispatcher {

  /** Queues records. Each must eventually be acknowledged, abandoned or withdrawn. */
  void enqueue(List<PendingRecord> records);

  /** Removes and returns the partition's queued records. Records in flight are not returned. */
  List<PendingRecord> withdraw(AssignedPartition partition);

  /** Adds the reasons for which records are delayed. */
  void addNotes(MemberNotes notes);
}
