package io.millrace.tools.cli;

import java.util.List;

/**
 * Adds commands from another jar to {@code bin/millrace}. Implementations are found through {@link
 * java.util.ServiceLoader}. The classes carry picocli's {@code Command} annotation.
 */
public interface CommandModule {

  /** Returns the top-level commands of one group, in the order of the help. */
  List<Class<?>> commands(CommandGroup group);

  /** Returns further subcommands of {@code millrace cluster}. */
  List<Class<?>> clusterCommands();
}
