/**
 * Leader balancing, reassignment and decommissioning. None of it is on the data path, so a first
 * reader can skip this package.
 *
 * <p>Start with {@link io.millrace.broker.cluster.controller.ClusterController}. {@link
 * io.millrace.broker.cluster.controller.ReassignmentPlanner} and {@link
 * io.millrace.broker.cluster.controller.DecommissionDriver} choose target memberships, and {@link
 * io.millrace.broker.cluster.controller.MembershipDriver} moves each Raft group towards its target.
 * {@link io.millrace.broker.cluster.controller.LeaderBalancer} spreads leaders over the brokers.
 * See docs/inside/membership.md.
 */
package io.millrace.broker.cluster.controller;
