package io.millrace.broker.raft;

/**
 * Identifies a proposal on the broker that made it. On success, this object is passed to {@link
 * ReplicaStateMachine#apply}; otherwise {@link #failed} is called.
 */
public interface ProposalCallback {

  /**
   * Reports that this callback will never be passed to the state machine. Called at most once, on
   * any thread. Must not throw.
   */
  void failed(ProposalFailure failure);
}
