package io.millrace.broker.replica.repair;

import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.raft.storage.LogEnd;
import org.jspecify.annotations.Nullable;

/** What a repair needs from the cluster metadata about its Raft group. Thread-safe. */
public interface GroupMetadata {

  /**
   * Returns the group's replicas, or null if they are unknown. The result may be stale, so it only
   * says where to look for entries.
   */
  @Nullable PartitionEntry assignment();

  /**
   * Asks the metadata leader to lower the local replica's floor, and blocks for its decision.
   *
   * @param request the reports, without the group's id
   * @param floor the current floor. A decision that would not lower it is not committed.
   */
  FloorDecision lowerFloor(LowerFloor request, LogEnd floor);
}
