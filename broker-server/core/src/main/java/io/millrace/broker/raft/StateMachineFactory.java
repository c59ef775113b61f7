package io.millrace.broker.raft;

import io.millrace.broker.log.PartitionLog;

/**
 * Creates a new state machine each time a replica starts, and observes its lifecycle. Each
 * notification follows the corresponding call to the state machine, and must not block.
 */
public interface StateMachineFactory {

  /** Creates the state machine. The node has not started, so it cannot accept proposals yet. */
  ReplicaStateMachine create(RaftGroup group, PartitionLog log);

  /** Called on the state machine thread after a batch of entries has been applied. */
  default void entriesApplied() {}

  /** Called on the state machine thread when the replica is ready to serve as leader. */
  default void leaderStarted(long term) {}

  /** Called on any thread when the replica loses leadership or fails. */
  default void leaderStopped() {}

  /** Called on the log's writer thread when a segment rolls. */
  default void segmentClosed() {}

  /** Called after the replica has stopped. Its state machine receives no further calls. */
  default void stopped() {}
}
