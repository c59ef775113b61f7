/**
 * Everything that replaces, opens or tricks an internal of SOFAJRaft. {@code docs/inside/jraft.md}
 * lists each hook. The Raft algorithm is unchanged, and a first reader can skip the module.
 *
 * <p>Most of it lets a broker run a Raft group per partition. Stock JRaft starts five threads per
 * group, so this module repackages it with a few utility classes replaced.
 *
 * <p>Start with {@link io.millrace.pools.RaftPools}, then read {@link
 * io.millrace.jraft.PooledDisruptor} and {@link io.millrace.jraft.RaftTimers}.
 */
package io.millrace.jraft;
