/**
 * Raft's persistent state besides the log: the term and vote, and state machine checkpoints.
 *
 * <p>{@code HardStateStore} keeps the terms and votes of all groups in two mirrored files. {@code
 * CheckpointStore} keeps two checkpoints per replica.
 */
package io.millrace.broker.raft.storage;
