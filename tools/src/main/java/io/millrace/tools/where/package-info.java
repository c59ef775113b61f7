/**
 * The {@code millrace where} command, which traces a record through its consumer groups. Start with
 * {@link io.millrace.tools.where.WhereCommand}. {@code DeliveryStatus} derives the state, and
 * {@code CopySearch} finds retries and dead letters.
 */
package io.millrace.tools.where;
