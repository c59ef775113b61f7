package io.millrace.broker.raft.storage;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.Checkpoint;
import org.jspecify.annotations.Nullable;

/**
 * The recovered files from which a replica starts. The classes that append to its log, write its
 * checkpoints and truncate its prefix share one instance.
 *
 * @param name the replica's name in logs and errors, such as {@code orders-2}
 * @param checkpoint the state to restore, or null to replay the whole log
 * @param configurations empty until {@link ConfigurationHistory#load} has read them from the files
 */
public record ReplicaFiles(
    String name,
    PartitionLog log,
    CheckpointStore checkpoints,
    @Nullable Checkpoint checkpoint,
    ConfigurationHistory configurations) {}
