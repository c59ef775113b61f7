package io.millrace.tools.partition;

import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.PartitionName;
import io.millrace.tools.cli.Plan;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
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

    @Mixin private DryRun dryRun;

    @Override
    protected void run() throws InterruptedException {
      TopicPartition named = PartitionName.parse(partition);
      var stored = operations().brokerStatus(broker).thenApply(status -> size(status, named));
      var plan = new Plan().add(partition, "replica on broker " + broker, stored, "a new copy");
      if (dryRun.stops(context, plan)) {
        return;
      }
      await(operations().rebuildReplica(named, broker));
      progress()
          .step(
              "the replica of %s on broker %d is resyncing; see: bin/millrace cluster status",
              partition, broker);
    }

    private String size(BrokerStatusResponse status, TopicPartition named) {
      for (ReplicaStatus each : status.getReplicasList()) {
        if (each.getTopic().equals(named.topic()) && each.getPartition() == named.partition()) {
          return Formats.bytes(each.getBytes());
        }
      }
      throw new CommandException("broker %d has no replica of %s", broker, partition);
    }
  }
}
