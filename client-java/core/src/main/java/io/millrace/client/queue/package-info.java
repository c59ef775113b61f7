/**
 * Work queues: any number of processes compete for the records of a topic and acknowledge each one.
 *
 * <p>Create a queue with {@link io.millrace.client.admin.QueueAdmin}. Then process it with a {@link
 * QueueSubscription}, which calls a handler, or poll a {@link QueueConsumer}. Both deliver {@link
 * QueueRecord}s.
 */
@NullMarked
package io.millrace.client.queue;

import org.jspecify.annotations.NullMarked;
