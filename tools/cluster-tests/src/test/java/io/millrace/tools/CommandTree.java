package io.millrace.tools;

import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.Terminal;
import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

/** The model of the whole command line. */
public final class CommandTree {
  public static final CommandSpec ROOT =
      MillraceCommand.commandLine(new CommandContext(Terminal.system())).getCommandSpec();

  /** The root and all of its descendants. */
  public static final List<CommandSpec> COMMANDS = withDescendants(ROOT).toList();

  private CommandTree() {}

  /** Returns the words that select a command, such as "topic create". */
  public static String nameOf(CommandSpec command) {
    return command.qualifiedName().replace("bin/millrace ", "");
  }

  private static Stream<CommandSpec> withDescendants(CommandSpec command) {
    return Stream.concat(
        Stream.of(command),
        command.subcommands().values().stream()
            .distinct()
            .map(CommandLine::getCommandSpec)
            .flatMap(CommandTree::withDescendants));
  }
}
