package io.millrace.tools;

import static java.util.Map.entry;

import java.util.Map;
import java.util.Stack;
import picocli.CommandLine;

/**
 * Keeps the former names of options working, without showing them in the help or the completion.
 * Picocli cannot hide one name of an option, so the old name is replaced before it is parsed.
 */
final class OldSpellings {

  /** Maps a command and the old name of its option to the current name. */
  private static final Map<String, String> RENAMED =
      Map.ofEntries(
          entry("consume --max", "--count"),
          entry("dlq show --limit", "--count"),
          entry("dlq redrive --limit", "--count"),
          entry("dlq purge --limit", "--count"),
          entry("log dump --limit", "--count"),
          entry("quickstart --lines", "--count"),
          entry("bench produce --records", "--count"),
          entry("bench consume --records", "--count"),
          entry("bench queue --records", "--count"),
          entry("bench failover --limit", "--timeout"),
          entry("bench partitions --limit", "--timeout"),
          entry("partition reassign --brokers", "--to"),
          entry("partition recover --unsafe", "--apply"));

  private OldSpellings() {}

  /** Makes all commands below the root accept their old spellings. */
  static void install(CommandLine root) {
    install(root, "");
  }

  private static void install(CommandLine parent, String parentPath) {
    for (CommandLine command : parent.getSubcommands().values()) {
      String path = parentPath + command.getCommandName() + " ";
      command.getCommandSpec().preprocessor((args, spec, option, info) -> rename(path, args));
      install(command, path);
    }
  }

  /** Returns false, which tells picocli to parse the arguments. The first one is on top. */
  private static boolean rename(String path, Stack<String> args) {
    for (int i = args.size() - 1; i >= 0 && !args.get(i).equals("--"); i--) {
      String name = args.get(i).split("=", 2)[0];
      if (name.startsWith("--") && RENAMED.containsKey(path + name)) {
        args.set(i, RENAMED.get(path + name) + args.get(i).substring(name.length()));
      }
    }
    return false;
  }
}
