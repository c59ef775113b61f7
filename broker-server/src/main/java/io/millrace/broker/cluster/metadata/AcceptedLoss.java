package io.millrace.broker.cluster.metadata;

/**
 * An operator made a group go on without a majority of its voters: records that were acknowledged
 * may be lost. It stays until somebody clears it.
 *
 * @param index of the metadata entry that noted it
 * @param group name of the Raft group
 */
public record AcceptedLoss(long index, String group, String text) {}
