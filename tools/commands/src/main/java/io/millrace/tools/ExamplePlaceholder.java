package io.millrace.tools;

import io.millrace.tools.cli.CommandException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Unmatched;

/**
 * Lists {@code example} in the help. In a source checkout, {@code bin/millrace} runs the module
 * {@code examples/patterns} instead of this command.
 */
@Command(name = "example", description = "Run a messaging pattern; see `example list`.")
final class ExamplePlaceholder implements Runnable {

  @Unmatched private List<String> ignoredArguments;

  @Override
  public void run() {
    throw new CommandException(
        "the examples are built from source and are not in the prebuilt jars; in a source"
            + " checkout, run `bin/millrace example NAME [OPTIONS]` without MILLRACE_APP");
  }
}
