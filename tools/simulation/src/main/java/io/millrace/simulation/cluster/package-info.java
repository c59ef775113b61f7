/** The brokers, faults, clients and checks of one simulation. Start with {@code Run}. */
package io.millrace.simulation.cluster;
