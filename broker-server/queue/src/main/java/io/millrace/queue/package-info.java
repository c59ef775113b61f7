/**
 * Queue groups: competing consumers with per-record leases and acks, over a partition's log. See
 * {@code docs/inside/queues.md}.
 *
 * <p>The leader makes every decision and replicates the result. It responds only after that is
 * committed, so leases, attempts and acks survive a failover. Read the classes in this order:
 *
 * <ol>
 *   <li>{@code state.QueueState} is replicated: the finished offsets and the current deliveries.
 *   <li>{@code index.QueueIndex} is derived from the records on the leader: delays, expiry,
 *       priorities and key order. It keeps per-record data in {@code index.IndexStore} (RocksDB).
 *   <li>{@code index.DedupWindow} has the message ids. Every replica derives it from the records,
 *       and keeps it across restarts.
 *   <li>{@code engine.QueueEngine} makes the decisions. It has no clock, thread or network.
 *   <li>{@code engine.Dispatcher} connects an engine to the log, to long polls and, through {@code
 *       engine.ChangeBatcher}, to Raft. A {@code engine.Poll} can wait at several dispatchers, and
 *       {@code engine.PartitionChooser} decides between them.
 *   <li>{@code engine.PartitionQueues} holds a replica's states, and starts and stops its
 *       dispatchers.
 * </ol>
 *
 * <p>All dispatchers of a topic share one thread and need no locks. There is no rollback: after any
 * failure, a new dispatcher starts from the committed state and rebuilds the index.
 */
package io.millrace.queue;
