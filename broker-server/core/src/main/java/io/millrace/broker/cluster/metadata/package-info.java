/**
 * The replicated cluster metadata: brokers, topics, replica assignments and consumer groups.
 *
 * <p>Start with {@link io.millrace.broker.cluster.metadata.state.MetadataState}, an immutable
 * snapshot. {@link io.millrace.broker.cluster.metadata.MetadataRaftGroup} is the Raft state machine
 * that applies commands to it, through {@code transition.MetadataTransitions}. A first reader can
 * skip {@code transition.ReassignmentTransitions}.
 */
package io.millrace.broker.cluster.metadata;
