/**
 * {@code millrace log dump} and {@code log verify}, which read a broker's files directly. They open
 * files read-only, so the broker may be running.
 *
 * <p>Start with {@code DumpCommand} and {@code VerifyCommand}. {@code BatchAnnotator} explains a
 * batch byte by byte, and {@code StorageVerifier} holds the checks.
 */
package io.millrace.tools.log;
