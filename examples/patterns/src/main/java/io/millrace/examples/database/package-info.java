/**
 * The examples that use PostgreSQL. Each extends {@code DatabaseExample}, which gives it an empty
 * schema. Start with {@link io.millrace.examples.database.DeliveryGuarantees}.
 */
package io.millrace.examples.database;
