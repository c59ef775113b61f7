/**
 * Randomized fault testing in the style of Jepsen.
 *
 * <p>Start at {@link io.millrace.tools.fault.torture.Torture}. It runs each {@code TortureWorkload}
 * on its own thread, while the {@code Nemesis} applies a schedule of {@code Step}s to a {@code
 * TestCluster}. The workloads record their operations in a {@code History} and pass the results to
 * the {@code Checker}. A {@code Report} presents both. A {@code Setup} holds the choices for the
 * whole run, and the {@code ClientProxy} lies between the workloads and the brokers.
 *
 * <p>To test a new feature, implement {@code TortureWorkload} and add it to {@code
 * Torture.WORKLOADS}.
 */
package io.millrace.tools.fault.torture;
