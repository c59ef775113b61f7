/**
 * The client side of queue groups. Not part of the public API.
 *
 * <p>There is no membership and no assignment. {@code Receiver} leases records from all leaders
 * within one prefetch limit. {@code QueueSource} holds them and keeps their leases alive, and
 * {@code Settler} reports their outcomes in batches. {@code QueueSession} looks up the queue,
 * connects these three and closes them. {@link PollingQueueConsumer} and {@link QueueWorkers} pass
 * the records to the application, by the rules of the package {@code engine}. Start with {@code
 * QueueSource}.
 */
package io.millrace.client.internal.queue;
