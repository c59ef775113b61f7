package io.millrace.broker.raft;

import com.alipay.sofa.jraft.entity.PeerId;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.LogIdentity;
import java.nio.file.Path;
import java.util.List;

/**
 * One replica that this broker shall run.
 *
 * @param name of the group in status and logs
 * @param groupId of the group inside JRaft, unique over all clusters that share a JVM
 * @param directory of its log and checkpoints; must exist
 * @param self this replica
 * @param initialVoters the voters with which the group began. One of them may begin with an empty
 *     log and this configuration; any other replica joins, completed from a leader, and takes the
 *     configuration from its log
 */
public record ReplicaSpec(
    String name,
    String groupId,
    Path directory,
    LogIdentity identity,
    LogConfig logConfig,
    PeerId self,
    List<PeerId> initialVoters) {

  public ReplicaSpec {
    initialVoters = List.copyOf(initialVoters);
  }

  /** True if the replica may begin with an empty log. */
  boolean isInitialVoter() {
    return initialVoters.contains(self);
  }
}
