/**
 * Exactly-once effects between PostgreSQL and Millrace, without a distributed transaction.
 *
 * <pre>
 * transaction 1                                             transaction 2
 * [ business change + Outbox row ] - OutboxRelay - topic - [ IdempotentHandler id + effect ]
 * </pre>
 *
 * <p>The {@link io.millrace.jdbc.Outbox} commits a record together with the change that it
 * describes. The {@link io.millrace.jdbc.OutboxRelay} sends it at least once. The {@link
 * io.millrace.jdbc.IdempotentHandler} commits its id together with its effect, and so drops the
 * duplicates. For records that carry an entity's whole state, a {@link
 * io.millrace.jdbc.VersionGuard} is enough. See Richardson, <i>Microservices Patterns</i>, section
 * 3.3.
 *
 * <p>A method that takes a {@code Connection} joins the caller's transaction, and never commits,
 * rolls back or closes it. {@link io.millrace.jdbc.Schema} creates the tables.
 */
@NullMarked
package io.millrace.jdbc;

import org.jspecify.annotations.NullMarked;
