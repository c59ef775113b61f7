/**
 * Adapts SOFAJRaft to the broker. Each partition is a Raft group, and so is the cluster metadata.
 *
 * <p>State machines do not depend on JRaft. They propose batches through {@link
 * io.millrace.broker.raft.RaftGroup} and receive committed entries through {@link
 * io.millrace.broker.raft.ReplicaStateMachine}. Start with those interfaces, then read {@link
 * io.millrace.broker.raft.Replica}, a running JRaft node. {@code ReplicaWiring} connects it to its
 * log and state machine.
 *
 * <p>{@code Checkpointer} and {@code PrefixTruncator} take the place of JRaft's snapshots. {@code
 * ElectionPolicy} decides when to campaign, and {@code NodeOptionsFactory} explains every JRaft
 * option. Section numbers refer to Ongaro and Ousterhout, "In Search of an Understandable Consensus
 * Algorithm (Extended Version)". See also {@code docs/inside/raft.md}.
 */
package io.millrace.broker.raft;
