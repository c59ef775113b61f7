/**
 * Adds partitions to a topic without breaking the order of any key.
 *
 * <ol>
 *   <li>{@code AlterTopic} creates the new partitions, but clients do not see them yet.
 *   <li>When all partitions have a leader, each leader appends a <em>barrier</em>. After it, the
 *       partition rejects batches that were routed with the old count.
 *   <li>When all barriers are committed, {@code PublishPartitions} shows the new count, and
 *       producers reroute. Every write with the old count thus precedes every write with the new
 *       one.
 *   <li>A {@code BarrierGate} stops each group at the barrier until the group has reached the
 *       barriers of the partitions from which keys have moved. {@code KeyMoves} determines those.
 * </ol>
 *
 * <p>Start at {@link io.millrace.broker.growth.GrowthDriver}, which performs steps 2 to 4. A record
 * waits only for records that were routed with a lower count, so waits cannot form a cycle.
 */
package io.millrace.broker.growth;
