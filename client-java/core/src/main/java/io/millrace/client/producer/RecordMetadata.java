package io.millrace.client.producer;

import io.millrace.client.admin.FsyncPolicy;

/**
 * The acknowledgement that a majority of a partition's replicas has stored a record.
 *
 * @param term the Raft term of the acknowledging leader
 * @param fsync the topic's policy, which determines whether the record is already on disk
 * @param duplicate true if an earlier attempt had stored the record; it is still stored only once
 */
public record RecordMetadata(
    String topic, int partition, long offset, long term, FsyncPolicy fsync, boolean duplicate) {}
