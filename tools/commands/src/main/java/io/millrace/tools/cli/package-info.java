/**
 * Support shared by all commands. Start at {@link io.millrace.tools.cli.CommandContext}, which a
 * command receives in its constructor.
 *
 * <p>A command connects with {@code ConnectOptions}, prints results through {@code Output} and
 * status messages through {@code Progress}. It fails by throwing {@code CommandException} or {@code
 * UsageException}, which {@code ErrorReporter} turns into an error line and an exit code.
 */
package io.millrace.tools.cli;
