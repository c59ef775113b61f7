/**
 * Interprets the brokers' responses for an operator. The command line and the web console share
 * this code, so that they give the same diagnosis. {@code ClusterHealth} finds unhealthy brokers
 * and replicas, and {@code GroupDiagnosis} explains consumer lag. The client itself uses none of
 * it.
 */
package io.millrace.client.internal.inspect;
