package io.millrace.broker.partition.common;

import com.google.protobuf.ByteString;
import io.millrace.broker.partition.Partition;

/**
 * The state that a module keeps in one replica of a partition. The module owns a type of control
 * entry and a field of the checkpoint, and the partition treats both as opaque bytes.
 *
 * <pre>
 * restore      first, if the checkpoint has state of the module
 * apply        for each of the module's entries after the checkpoint
 * checkpoint   now and then, between entries
 * stop         at least once when the replica stops, on any thread
 * </pre>
 *
 * <p>Implementations are thread-safe, and only {@link #retainFrom} may block.
 */
public interface PartitionExtension {

  void restore(ByteString image);

  /** Applies a committed entry from {@link Partition#appendExtensionEntry}, on every replica. */
  void apply(ByteString entry);

  /** Serializes the state. The result is empty if the extension was never used. */
  ByteString checkpoint();

  default void stop() {}

  // For an extension that consumes records, as queues do

  /** Called when more records have become readable. */
  default void recordsArrived() {}

  /** Called when this replica gains or loses leadership. */
  default void leadershipChanged() {}

  /** Returns the first offset that retention must keep, or {@code Long.MAX_VALUE}. */
  default long retainFrom() {
    return Long.MAX_VALUE;
  }

  /** Returns a queue's committed progress, or 0 if the queue has no state here yet. */
  default long firstUnfinishedOffset(long queueId) {
    return 0;
  }
}
