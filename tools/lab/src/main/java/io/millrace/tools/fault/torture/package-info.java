/**
 * Randomized fault testing in the style of Jepsen.
 *
 * <p>Start at {@link io.millrace.tools.fault.torture.Torture}. It runs each {@code
 * workload.TortureWorkload} on its own thread, while the {@code Nemesis} applies a schedule of
 * {@code cluster.Step}s to a {@code cluster.TestCluster}. The workloads record their operations in
 * a {@code report.History} and pass the results to the {@code checker.Checker}. A {@code
 * report.Report} presents both. A {@code cluster.Setup} holds the choices for the whole run, and
 * the {@code cluster.ClientProxy} lies between the workloads and the brokers.
 *
 * <p>To test a new feature, extend {@code TortureWorkload} and add it to {@code Torture.WORKLOADS}.
 */
package io.millrace.tools.fault.torture;
