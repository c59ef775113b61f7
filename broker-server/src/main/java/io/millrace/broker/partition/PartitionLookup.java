package io.millrace.broker.partition;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import java.util.Collection;
import java.util.List;
import java.util.UUID;

/** Finds the partitions that have a running replica on this broker. Threads: any; never blocks. */
public interface PartitionLookup {

  /** Null: unknown, or not here. */
  Partition find(UUID topicId, int partition);

  /** All of them, leading or not. */
  default Collection<Partition> all() {
    return List.of();
  }

  /** What to answer when {@link #find} returns null; whoever knows the metadata can say more. */
  default ErrorInfo explainMissing(UUID topicId, int partition) {
    return Errors.info(
        ErrorCode.UNKNOWN_PARTITION,
        "partition " + partition + " of topic id " + topicId + " is not on this broker");
  }
}
