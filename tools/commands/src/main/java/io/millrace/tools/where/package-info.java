/**
 * The {@code millrace where} command, which traces a record through its groups. Start with {@link
 * io.millrace.tools.where.WhereCommand}. {@code DeliveryStatus} derives the state, and {@code
 * DeadLetterSearch} finds dead letters.
 */
package io.millrace.tools.where;
