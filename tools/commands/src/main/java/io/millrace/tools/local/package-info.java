/**
 * The {@code cluster} and {@code broker} commands.
 *
 * <p>Start at {@link io.millrace.tools.local.LocalCluster}, which runs brokers on this machine,
 * each as a {@code BrokerProcess}. {@code ClusterProbe} collects the brokers' status into a {@code
 * ClusterHealth}, and {@code RaftGroupView} decides whether a partition is healthy.
 */
package io.millrace.tools.local;
