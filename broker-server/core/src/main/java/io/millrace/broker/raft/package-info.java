/**
 * What the broker builds around the Raft algorithm. Each partition is a Raft group, and so is the
 * cluster metadata.
 *
 * <p>State machines propose batches through {@link io.millrace.broker.raft.RaftGroup} and receive
 * committed entries through {@link io.millrace.broker.raft.ReplicaStateMachine}. Start with those
 * interfaces. The subpackages supply storage, checkpoints, election timing and flow control, and
 * the package {@code replica} puts it together.
 *
 * <p>Section numbers refer to Ongaro and Ousterhout, "In Search of an Understandable Consensus
 * Algorithm (Extended Version)". See also {@code docs/inside/raft.md}.
 */
package io.millrace.broker.raft;
