/**
 * The {@code millrace dlq} commands, which inspect, redrive and purge dead letters. Start with
 * {@link io.millrace.inspect.DeadLetters}, which tracks the records that are still open. {@code
 * Redrive} sends them back.
 */
package io.millrace.tools.dlq;
