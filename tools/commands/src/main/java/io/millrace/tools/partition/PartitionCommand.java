package io.millrace.tools.partition;

import picocli.CommandLine.Command;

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
public final class PartitionCommand {}
