package io.millrace.broker.partition;

import com.google.protobuf.ByteString;

/**
 * The hook through which queue groups keep replicated state in a partition's log and checkpoint.
 * The partition treats that state as opaque bytes. Implementations are thread-safe, and only {@link
 * #retainFrom} may block.
 */
public interface PartitionExtension {

  /** Applies a committed entry from {@link Partition#appendExtensionEntry}, on every replica. */
  void apply(ByteString entry);

  /** Serializes the state. The result is empty if the extension was never used. */
  ByteString checkpoint();

  void restore(ByteString image);

  /** Returns the first offset that retention must keep, or {@code Long.MAX_VALUE}. */
  long retainFrom();

  /** Returns a queue's committed progress, or 0 if the queue has no state here yet. */
  long firstUnfinishedOffset(long queueId);

  /** Called when more records have become readable. */
  default void recordsArrived() {}

  /** Called when this replica gains or loses leadership. */
  default void leadershipChanged() {}

  /** Called at least once when the replica stops. */
  default void stop() {}
}
