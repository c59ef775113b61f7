package io.millrace.tools.partition;

import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The {@code millrace partition} command group. */
@Command(
    name = "partition",
    description = "Verify, reassign, salvage and recover partition replicas.",
    subcommands = {
      PartitionVerifyCommand.class,
      ReassignCommand.class,
      PartitionSalvageCommand.class,
      RecoverCommand.class
    })
public final class PartitionCommand implements Runnable {
  @Spec private CommandSpec spec;

  @Override
  public void run() {
    throw new ParameterException(spec.commandLine(), "a command is missing after 'partition'");
  }
}
