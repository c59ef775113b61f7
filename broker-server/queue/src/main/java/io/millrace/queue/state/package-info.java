/**
 * What is replicated: {@code Queues} in the cluster metadata, and a {@code QueueState} in each
 * partition.
 */
package io.millrace.queue.state;
