/**
 * Diagnosis for the command line and the web console, built on the Java client. Applications do not
 * need it, so it is not part of the client's jar, and it is not a public API.
 *
 * <p>{@link io.millrace.inspect.ClusterOperations} sends the operator requests. {@code
 * ClusterHealth} judges brokers and replicas, and {@code GroupView} and {@code QueueView} describe
 * consumers. The command line prints these views, and the console serves the same ones as JSON.
 */
package io.millrace.inspect;
