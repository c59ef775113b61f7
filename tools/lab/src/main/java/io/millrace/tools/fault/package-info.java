/**
 * Fault testing: a self-verifying workload and the injection of network faults.
 *
 * <p>Start at {@link io.millrace.tools.fault.LoadCommand}. A {@code Workload} sends {@code
 * LoadRecords} and times their acks in an {@code AckRecorder}. {@code ReadBack} reads the topic,
 * and {@code LoadVerifier} compares the two sides. The quickstart and the failover benchmark use
 * the same classes. {@code FaultCommands} disturbs the network between the brokers of a local
 * cluster.
 */
package io.millrace.tools.fault;
