/**
 * One running member of a Raft group.
 *
 * <p>Start with {@code Replica}. It proposes entries to a {@code RaftNode}, which commits them, and
 * {@code ReplicaApplier} then passes them to the state machine. The subpackages start, repair and
 * compact the replicas of a broker.
 */
package io.millrace.broker.replica;
