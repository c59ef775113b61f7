/**
 * Implements the admin API on the request driver. Start with {@code AdminImpl}. {@code
 * ClusterOperations} holds the operator requests that only the command-line tools use.
 */
package io.millrace.client.internal.admin;
