package io.millrace.broker.replica.repair;

import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.raft.storage.LogEnd;
import static java.util.Objects.requireNonNull;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.ResyncStatus;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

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
