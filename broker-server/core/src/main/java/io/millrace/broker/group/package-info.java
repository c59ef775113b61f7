/**
 * Consumer group membership and partition assignment. The coordinator runs on the metadata leader.
 * Claims and committed offsets are stored in each partition's own log, not here.
 *
 * <p>Start with {@link io.millrace.broker.group.GroupCoordinator}, a pure state machine with one
 * {@code ConsumerGroup} per group. {@code Rebalance} and {@code Assignor} compute assignments, and
 * {@link io.millrace.broker.group.GroupService} supplies the thread and the log. See
 * docs/inside/groups.md.
 */
package io.millrace.broker.group;
