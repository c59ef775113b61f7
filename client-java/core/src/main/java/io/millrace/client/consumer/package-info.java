/**
 * Reading records, alone or as a member of a consumer group.
 *
 * <ul>
 *   <li>{@link Subscription} calls a {@link RecordHandler} on worker threads. Start here.
 *   <li>{@link Consumer} returns records from a poll loop that the application runs.
 *   <li>{@link Reader} reads chosen partitions without a group and commits nothing.
 * </ul>
 *
 * <p>{@link ConsumerConfig} configures the first two, and its {@link FailurePolicy} controls
 * retries and dead letters. For jobs that many processes compete for, see {@link
 * io.millrace.client.queue}.
 */
@NullMarked
package io.millrace.client.consumer;

import org.jspecify.annotations.NullMarked;
