/**
 * Test support for applications. Start with {@link io.millrace.embedded.EmbeddedCluster}, which
 * runs real brokers inside the test's JVM. {@link io.millrace.embedded.EmbeddedMillrace} manages
 * one for a JUnit 5 test class.
 */
package io.millrace.embedded;
