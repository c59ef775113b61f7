/**
 * The {@code millrace} command. Start at {@link io.millrace.tools.MillraceCommand}, which assembles
 * the command tree. Each layer depends only on the layers below it:
 *
 * <ol>
 *   <li>benchmarks and fault tests: {@code bench}, {@code quickstart}, {@code fault};
 *   <li>everyday commands: {@code topic}, {@code records}, {@code group}, {@code dlq}, {@code
 *       where}, {@code partition}, {@code log}, {@code local};
 *   <li>shared support: {@code cli}.
 * </ol>
 */
package io.millrace.tools;
