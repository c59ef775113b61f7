/**
 * {@link io.millrace.tools.quickstart.QuickstartCommand}, a demonstration that runs a workload from
 * {@code fault} against a local cluster while it kills a leader.
 */
package io.millrace.tools.quickstart;
