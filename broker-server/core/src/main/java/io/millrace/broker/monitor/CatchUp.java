package io.millrace.broker.monitor;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Platform;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import java.util.concurrent.TimeUnit;
import java.util.function.IntPredicate;

/**
 * Tells whether the replicas of a restarted broker can stand in for another broker. A rolling
 * restart that does not wait for this loses its quorum:
 *
 * <pre>
 * broker 1 restarts   its replica lacks a gigabyte, and brokers 2 and 3 commit
 * broker 2 stops      nothing commits until broker 1 has copied that gigabyte
 * </pre>
 *
 * <p>A partition without a reachable leader does not count. It may never get one, and would then
 * keep clients away from the other partitions of its brokers. Thread-safe.
 */
public final class CatchUp {
  /** A broker that has just started needs time to learn which partitions have a leader. */
  private static final long LEADER_WAIT_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final int self;
  private final ReplicaManager replicas;
  private final LeaderDirectory leaders;
  private final IntPredicate isReachable;
  private final long startNanos = Platform.current().nanoTime();

  public CatchUp(
      int self, ReplicaManager replicas, LeaderDirectory leaders, IntPredicate isReachable) {
    this.isReachable = isReachable;
    this.self = self;
    this.replicas = replicas;
    this.leaders = leaders;
  }

  public boolean isComplete(MetadataState state) {
    return hasCaughtUp(RaftGroupId.METADATA_NAME)
        && state.raftGroupIds().stream()
            .filter(
                id -> !id.isMetadata() && state.existingRaftGroup(id).voterBrokers().contains(self))
            .filter(this::mayHaveLeader)
            .allMatch(id -> hasCaughtUp(ReplicaId.raftGroupName(id.topicId(), id.partition())));
  }

  private boolean mayHaveLeader(RaftGroupId id) {
    return isReachable.test(leaders.leader(id.topicId(), id.partition()).broker())
        || Platform.current().nanoTime() - startNanos < LEADER_WAIT_NANOS;
  }

  private boolean hasCaughtUp(String raftGroup) {
    Replica replica = replicas.running(raftGroup);
    return replica != null && replica.hasCaughtUp();
  }
}
