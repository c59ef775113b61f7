package io.millrace.tools.dlq;

import io.millrace.tools.cli.CommandContext;
import picocli.CommandLine.Command;

/** {@code millrace dlq}. */
@Command(
    name = "dlq",
    description = {
      "Dead letters: records that a group gave up.",
      "They stand in topics named TOPIC.GROUP.dlq, with what happened to them in their headers."
    },
    subcommands = {
      DlqListCommand.class,
      DlqShowCommand.class,
      DlqRedriveCommand.class,
      DlqPurgeCommand.class
    })
public final class DlqCommand {

  DlqCommand(CommandContext context) {
    // Its subcommands ask for the root themselves.
  }
}
