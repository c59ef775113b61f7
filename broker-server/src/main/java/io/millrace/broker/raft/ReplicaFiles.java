package io.millrace.broker.raft;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import org.jspecify.annotations.Nullable;

/**
 * The recovered files from which a {@link Replica} starts.
 *
 * @param checkpoint the state to restore, or null to replay the whole log
 */
public record ReplicaFiles(
    PartitionLog log, CheckpointStore checkpoints, @Nullable Checkpoint checkpoint) {}
