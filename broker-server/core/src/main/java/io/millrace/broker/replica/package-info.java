/**
 * One running member of a Raft group.
 *
 * <p>Start with {@code Replica}. {@code ReplicaWiring} connects its JRaft node to the log, the
 * state machine and the parts in {@code raft}. {@code NodeOptionsFactory} explains every JRaft
 * option. The subpackages start, repair and compact the replicas of a broker.
 */
package io.millrace.broker.replica;
