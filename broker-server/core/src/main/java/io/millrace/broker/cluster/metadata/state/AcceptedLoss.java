package io.millrace.broker.cluster.metadata.state;

/**
 * Records that a Raft group went on after a majority had lost entries, so acknowledged records may
 * be lost. It is shown in the cluster status until an operator clears it.
 *
 * @param index metadata index of the recovery
 * @param group name of the Raft group
 */
public record AcceptedLoss(long index, String group, String text) {}
