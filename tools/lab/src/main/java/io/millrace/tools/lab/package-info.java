/**
 * The entry point of the lab, which is the optional part of the command line. Its packages are:
 *
 * <ul>
 *   <li>{@code fault}: network faults, and a load that verifies every record;
 *   <li>{@code fault.torture}: random faults with checkers for the guarantees;
 *   <li>{@code bench}: throughput, latency and failover time;
 *   <li>{@code quickstart}: a first run that kills a broker under load.
 * </ul>
 */
package io.millrace.tools.lab;
