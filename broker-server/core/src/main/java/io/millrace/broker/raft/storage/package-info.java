/**
 * Raft's persistent state: the log, the term and vote, and state machine checkpoints.
 *
 * <p>Start with {@link io.millrace.broker.jraft.SegmentLogStorage}, which uses the partition log as
 * the Raft log. {@link io.millrace.broker.raft.storage.HardStateStore} keeps the terms and votes of
 * all groups in two mirrored files. {@link io.millrace.broker.raft.storage.CheckpointStore} keeps
 * two checkpoints per replica.
 */
package io.millrace.broker.raft.storage;
