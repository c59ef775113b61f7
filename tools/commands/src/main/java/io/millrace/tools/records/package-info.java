/**
 * The {@code produce} and {@code consume} commands.
 *
 * <p>Start at {@link io.millrace.tools.records.ProduceCommand}: {@code DelimitedReader} splits the
 * input, {@code InputOptions} turns each piece into a record, and {@code ProduceRun} sends it.
 * {@link io.millrace.tools.records.ConsumeCommand} prints records in a {@code RecordFormat}. {@code
 * JsonRecords} defines the lossless format that both commands support.
 */
package io.millrace.tools.records;
