/**
 * Adapts SOFAJRaft to the broker. Each partition is a Raft group, and so is the cluster metadata.
 *
 * <p>State machines do not depend on JRaft. They propose batches through {@link
 * io.millrace.broker.raft.RaftGroup} and receive committed entries through {@link
 * io.millrace.broker.raft.ReplicaStateMachine}. Start with those interfaces. The subpackages supply
 * what JRaft needs, and the package {@code replica} puts it together.
 *
 * <p>Section numbers refer to Ongaro and Ousterhout, "In Search of an Understandable Consensus
 * Algorithm (Extended Version)". See also {@code docs/inside/raft.md}.
 */
package io.millrace.broker.raft;
