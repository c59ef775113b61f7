/**
 * The threads that all Raft groups of a process share, for Raft's own tasks and for the broker's
 * steps between them. Start with {@link io.millrace.pools.RaftPools}.
 */
package io.millrace.pools;
