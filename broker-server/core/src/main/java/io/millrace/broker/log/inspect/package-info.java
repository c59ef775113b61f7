/**
 * Read-only verification of log files, for the scrubber, repair and the {@code log} commands. It
 * takes no locks and works on logs that are too corrupt to open.
 *
 * <p>Start with {@link io.millrace.broker.log.inspect.LogInspector}, which covers a directory.
 * {@code SegmentVerifier} divides one file into valid and corrupt ranges, using {@code
 * SegmentReader} to continue past corruption.
 */
package io.millrace.broker.log.inspect;
