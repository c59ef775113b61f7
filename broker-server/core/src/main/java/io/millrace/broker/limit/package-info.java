/**
 * The limits on what clients can make a broker keep.
 *
 * <p>Replicated state is more dangerous than a buffer, because every replica holds it, and loads it
 * again at each start. Without a limit, one client could stop the cluster for good:
 *
 * <pre>
 * client                      brokers
 * join group 1       -&gt;       committed
 * ...
 * join group 270     -&gt;       committed; OutOfMemoryError on every replica
 * (disconnects)               restart, replay the log, OutOfMemoryError again
 * </pre>
 *
 * <p>{@link io.millrace.broker.limit.Limit} is the table of limits, and {@link
 * io.millrace.broker.limit.Quota} counts the memory that is used against one of them. Three rules
 * hold everywhere:
 *
 * <ol>
 *   <li><b>The leader checks before it proposes,</b> and counts the proposals in flight. Otherwise
 *       a burst of requests would all see the same free space. For the same reason, the leaders of
 *       partitions divide a limit among them ({@code LeaderShares}).
 *   <li><b>Applying an entry never checks.</b> Limits differ between brokers, so replicas would
 *       diverge. It also means that state above a limit still opens.
 *   <li><b>Only growth is rejected.</b> Existing consumers and producers continue at a limit, and
 *       deleting always works.
 * </ol>
 *
 * <p>The checks are next to the state: {@code MetadataLimits} for partitions, queues and users,
 * {@code ConsumerGroup} for members, {@code GroupOffsetManager} for offsets and {@code
 * ProducerTable} for producers.
 *
 * <p>{@code docs/reference/limits.md} is generated from the table.
 */
package io.millrace.broker.limit;
