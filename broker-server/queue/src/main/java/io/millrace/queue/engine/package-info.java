/**
 * Leases records to consumers. {@code QueueEngine} decides, and {@code Dispatcher} connects it to
 * the log, to Raft and to long polls.
 */
package io.millrace.queue.engine;
