/**
 * Runnable messaging patterns, built only on the public client API. {@link
 * io.millrace.examples.ExampleCommand} lists them, and {@code examples/README.md} is the guide.
 */
package io.millrace.examples;
