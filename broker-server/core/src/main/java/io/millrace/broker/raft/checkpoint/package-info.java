/**
 * What takes the place of Raft's snapshots (Raft section 7). {@code Checkpointer} saves the state
 * machine, and {@code PrefixTruncator} then removes old entries.
 */
package io.millrace.broker.raft.checkpoint;
