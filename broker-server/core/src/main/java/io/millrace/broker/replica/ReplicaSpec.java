package io.millrace.broker.replica;

import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.HardState;
import java.nio.file.Path;
import java.util.List;

/**
 * The identity and configuration of a local replica.
 *
 * @param name the Raft group's name in status and repair requests
 * @param groupId its key in JRaft and the hard state, unique among all clusters in one JVM
 * @param displayName its name in logs and errors, such as {@code orders-2}
 * @param directory the existing directory that holds the log and checkpoints
 * @param self this replica's name in the group's configuration
 * @param initialVoters the group's first configuration. Only these replicas may start with an empty
 *     log; all others first copy the leader's log.
 * @param preferredLeader the broker that should win the group's first election, or 0 for any
 */
public record ReplicaSpec(
    String name,
    String groupId,
    String displayName,
    Path directory,
    LogIdentity identity,
    LogConfig logConfig,
    RaftMember self,
    List<RaftMember> initialVoters,
    int preferredLeader) {

  public ReplicaSpec {
    initialVoters = List.copyOf(initialVoters);
  }

  public boolean isInitialVoter() {
    return initialVoters.contains(self);
  }

  /**
   * Returns whether every entry that the replica has acknowledged was fsynced first. The topic's
   * policy cannot tell, because it may have changed while the broker was down:
   *
   * <pre>
   * fsync=os        the replica acknowledges entry 7 from its page cache, and loses power
   * fsync=always    set meanwhile
   * restart         going by the topic, it would trust its log and vote without entry 7
   * </pre>
   */
  public boolean syncsBeforeAck(HardState state) {
    return !state.acksBeforeFsync(logConfig.fsync() != FsyncPolicy.ALWAYS);
  }
}
