package io.millrace.broker.cluster.metadata.state;

/**
 * Records that an operator recovered a Raft group without a majority, so acknowledged records may
 * be lost. It is shown in the cluster status until an operator clears it.
 *
 * @param index metadata index of the recovery
 * @param group name of the Raft group
 */
public record AcceptedLoss(long index, String group, String text) {}
