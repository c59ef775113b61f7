/**
 * Queue groups: competing consumers with per-record leases and acks, over a partition's log. See
 * {@code docs/inside/queues.md}.
 *
 * <p>The leader makes every decision and replicates the result. It responds only after that is
 * committed, so leases, attempts and acks survive a failover. Read the classes in this order:
 *
 * <ol>
 *   <li>{@code QueueState} is replicated: the finished offsets and the current deliveries.
 *   <li>{@code QueueIndex} is derived from the records on the leader: delays, expiry, priorities
 *       and key order. It keeps per-record data in {@code IndexStore} (RocksDB).
 *   <li>{@code DedupWindow} has the message ids. Every replica derives it from the records, and
 *       keeps it across restarts.
 *   <li>{@code QueueEngine} makes the decisions. It has no clock, thread or network.
 *   <li>{@code Dispatcher} connects an engine to the log, to long polls and, through {@code
 *       ChangeBatcher}, to Raft. A {@code Poll} can wait at several dispatchers, and {@code
 *       PartitionChooser} decides between them.
 *   <li>{@code PartitionQueues} holds a replica's states, and starts and stops its dispatchers.
 * </ol>
 *
 * <p>All dispatchers of a topic share one thread and need no locks. There is no rollback: after any
 * failure, a new dispatcher starts from the committed state and rebuilds the index.
 */
package io.millrace.queue;
