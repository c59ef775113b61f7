/**
 * {@code millrace log dump}, which reads a broker's files directly. It opens them read-only, so the
 * broker may be running.
 *
 * <p>Start with {@code DumpCommand}. {@code BatchAnnotator} explains a batch byte by byte.
 */
package io.millrace.tools.log;
