/**
 * Shared threads and timers for SOFAJRaft, so that a broker can run a Raft group per partition.
 *
 * <p>Stock JRaft starts five threads per group and has no hook to change that. This module
 * therefore repackages JRaft with a few utility classes replaced. The Raft algorithm is unchanged,
 * and a first reader can skip the module.
 *
 * <p>Start with {@link io.millrace.jraft.RaftPools}, then read {@link
 * io.millrace.jraft.PooledDisruptor} and {@link io.millrace.jraft.RaftTimers}.
 */
package io.millrace.jraft;
