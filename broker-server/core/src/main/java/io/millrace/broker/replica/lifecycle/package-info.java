/**
 * The lifecycle of the replicas on one broker.
 *
 * <p>Start with {@link io.millrace.broker.replica.lifecycle.ReplicaManager}, which starts each
 * replica, restarts it after a failure, and has it repaired if it may have lost acknowledged
 * entries. {@code ReplicaLoader} makes that decision at startup.
 *
 * <p>{@code LocalPartitions} and {@code MetadataReplica} create the replicas that the cluster
 * metadata assigns to this broker. {@code RetentionManager}, {@code LogFlusher} and {@code
 * LeaderTransfers} maintain them in the background.
 */
package io.millrace.broker.replica.lifecycle;
