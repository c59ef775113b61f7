/**
 * The code that all examples share. An {@link io.millrace.examples.harness.Example} runs in a
 * {@link io.millrace.examples.harness.Sandbox} and returns its measurements as Java records. The
 * command prints them as a table, and a test asserts on the same records.
 */
package io.millrace.examples.harness;
