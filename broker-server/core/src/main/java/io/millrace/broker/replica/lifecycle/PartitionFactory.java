package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.StateMachineFactory;
import java.util.Map;
import java.util.function.BiFunction;

/**
 * Creates a new {@link Partition} each time its replica starts, registers it for request routing,
 * and publishes its leadership.
 */
final class PartitionFactory implements StateMachineFactory {

  private final RaftGroupId id;
  private final BiFunction<RaftGroup, PartitionLog, Partition> constructor;
  private final LeaderDirectory leaders;
  private final Map<RaftGroupId, Partition> serving;
  private final Runnable onLogChange;

  @SuppressWarnings("NullAway.Init") // Set by create.
  private volatile Partition partition;

  private long logStartOffset; // State machine thread only.

  /** {@code onLogChange} runs when the log start offset advances or a segment rolls. */
  PartitionFactory(
      RaftGroupId id,
      BiFunction<RaftGroup, PartitionLog, Partition> constructor,
      LeaderDirectory leaders,
      Map<RaftGroupId, Partition> serving,
      Runnable onLogChange) {
    this.id = id;
    this.constructor = constructor;
    this.leaders = leaders;
    this.serving = serving;
    this.onLogChange = onLogChange;
  }

  @Override
  public ReplicaStateMachine create(RaftGroup raftGroup, PartitionLog log) {
    partition = constructor.apply(raftGroup, log);
    serving.put(id, partition);
    return partition;
  }

  @Override
  public void entriesApplied() {
    if (partition.logStartOffset() != logStartOffset) {
      logStartOffset = partition.logStartOffset();
      onLogChange.run();
    }
  }

  @Override
  public void leaderStarted(long term) {
    leaders.localStarted(id.topicId(), id.partition(), term);
  }

  @Override
  public void leaderStopped() {
    leaders.localStopped(id.topicId(), id.partition());
  }

  @Override
  public void segmentClosed() {
    onLogChange.run();
  }

  @Override
  public void stopped() {
    Partition stopped = serving.remove(id);
    if (stopped != null) {
      stopped.shutDown();
    }
    leaderStopped();
  }
}
