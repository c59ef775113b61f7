/**
 * Operator commands for replicas: {@code partition}, {@code replica} and {@code broker
 * decommission}.
 *
 * <p>Start with {@link io.millrace.tools.partition.PartitionCommand}. The commands only send
 * requests and report progress; the brokers do the work and enforce the safety checks.
 */
package io.millrace.tools.partition;
