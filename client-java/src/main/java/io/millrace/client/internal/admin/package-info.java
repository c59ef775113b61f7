/**
 * Implements the admin API on the request driver. Start with {@code AdminImpl}. {@code
 * ClusterOperations} holds the operator requests that only the command line and the web console
 * use.
 */
package io.millrace.client.internal.admin;
