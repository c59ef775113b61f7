/**
 * The {@code millrace} command. Start at {@link io.millrace.tools.MillraceCommand}, which assembles
 * the command tree. The everyday commands are in {@code topic}, {@code records}, {@code group},
 * {@code queue}, {@code dlq}, {@code where}, {@code user}, {@code partition}, {@code log} and
 * {@code local}, and {@code cli} supports them all.
 *
 * <p>The benchmarks and fault tests are in the module {@code tools/lab}, which adds its commands as
 * a {@link io.millrace.tools.cli.CommandModule}.
 */
package io.millrace.tools;
