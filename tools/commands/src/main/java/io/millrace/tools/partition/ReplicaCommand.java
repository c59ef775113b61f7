package io.millrace.tools.partition;

import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.PartitionName;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code millrace replica} command group. */
@Command(
    name = "replica",
    description = "Manage a single replica of a partition.",
    subcommands = ReplicaCommand.Rebuild.class)
public final class ReplicaCommand {

  @Command(
      name = "rebuild",
      description = {
        "Quarantine a broker's replica of a partition and resync it from the leader.",
        "Fails unless the other in-sync replicas form a majority."
      })
  static final class Rebuild extends ClientCommand {

    @Parameters(paramLabel = "TOPIC/P", description = "Partition, for example orders/0.")
    private String partition;

    @Option(
        names = "--broker",
        paramLabel = "N",
        required = true,
        description = "Broker that hosts the replica.")
    private int broker;

    @Override
    protected void run() throws InterruptedException {
      TopicPartition named = PartitionName.parse(partition);
      await(operations().rebuildReplica(named, broker));
      progress()
          .step(
              "the replica of "
                  + partition
                  + " on broker "
                  + broker
                  + " is resyncing; see: bin/millrace cluster status");
    }
  }
}
