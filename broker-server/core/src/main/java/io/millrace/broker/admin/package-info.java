/**
 * Operator requests, reassignment and status reporting. Nothing here is on the data path.
 *
 * <p>Start with {@link io.millrace.broker.admin.ReplicaAdmin}, which rebuilds, salvages and
 * recovers replicas after checking that the request is justified. {@link
 * io.millrace.broker.admin.StatusReport} supplies the data for {@code cluster status}.
 */
package io.millrace.broker.admin;
