/**
 * The clients that run during the faults. Start with {@code TortureWorkload} and {@code
 * RecordWorkload}.
 */
package io.millrace.tools.fault.torture.workload;
