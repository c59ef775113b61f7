package io.millrace.tools.partition;

import io.millrace.inspect.Formats;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.DecommissionAction;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.ReassignmentWait;
import io.millrace.tools.cli.UsageException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace broker decommission}. */
@Command(
    name = "decommission",
    description = {
      "Move all replicas off a broker and wait until it can be stopped.",
      "Fails if too few brokers would remain. Also use this to replace the replicas of a"
          + " permanently lost broker."
    })
public final class DecommissionCommand extends ClientCommand {

  @Mixin private ReassignmentWait wait;

  @Parameters(paramLabel = "N", description = "Broker id.")
  private int broker;

  @Option(
      names = "--cancel",
      description = "Cancel decommissioning. Moved replicas do not move back.")
  private boolean cancel;

  @Option(
      names = "--forget",
      description = "Remove a decommissioned and stopped broker from the cluster.")
  private boolean forget;

  @Override
  protected void run() throws InterruptedException {
    if (cancel && forget) {
      throw new UsageException("--cancel and --forget are mutually exclusive");
    }
    if (cancel) {
      await(operations().decommission(broker, DecommissionAction.DECOMMISSION_CANCEL));
      progress().step("broker %d is no longer being decommissioned", broker);
      return;
    }
    if (forget) {
      await(operations().decommission(broker, DecommissionAction.DECOMMISSION_FORGET));
      progress().step("broker %d was removed from the cluster", broker);
      return;
    }
    await(operations().decommission(broker, DecommissionAction.DECOMMISSION_BEGIN));
    if (wait.await(this::remaining, progress())) {
      progress()
          .step(
              "broker %d has no replicas left. For a local cluster, run: bin/millrace cluster"
                  + " remove %d. Otherwise stop the broker and run: bin/millrace broker"
                  + " decommission %d --forget",
              broker, broker, broker);
    }
  }

  private String remaining() throws InterruptedException {
    BrokerInfo info =
        metadata().getBrokersList().stream()
            .filter(each -> each.getId() == broker)
            .findFirst()
            .orElse(null);
    if (info == null || info.getReplicas() == 0 && !info.getMetadataVoter()) {
      return "";
    }
    String vote = info.getMetadataVoter() ? " and a vote in the metadata group" : "";
    return "broker " + broker + " still has " + Formats.count(info.getReplicas(), "replica") + vote;
  }
}
