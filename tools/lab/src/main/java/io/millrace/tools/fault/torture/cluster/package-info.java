/** The cluster under test, and the faults that it can suffer. Start with {@code TestCluster}. */
package io.millrace.tools.fault.torture.cluster;
