package io.millrace.broker.partition;

import io.millrace.broker.common.Failure;
import io.millrace.common.ErrorCode;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Finds the partitions with a running replica on this broker. Thread-safe and non-blocking. */
public interface PartitionLookup {

  /** Returns the local replica, or null if there is none. */
  @Nullable Partition find(UUID topicId, int partition);

  /** Returns all local replicas, both leaders and followers. */
  default Collection<Partition> all() {
    return List.of();
  }

  /** Returns the error to report when {@link #find} returns null. */
  default Failure explainMissing(UUID topicId, int partition) {
    return new Failure(
        ErrorCode.UNKNOWN_PARTITION,
        "partition " + partition + " of topic id " + topicId + " is not on this broker");
  }
}
