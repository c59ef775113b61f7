package io.millrace.tools.partition;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.DecommissionAction;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.UsageException;
import java.util.concurrent.Callable;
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
public final class DecommissionCommand implements Callable<Integer> {
  private final CommandContext context;

  @Mixin private ConnectOptions connect;
  @Mixin private WaitOptions wait;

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

  DecommissionCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    if (cancel && forget) {
      throw new UsageException("--cancel and --forget are mutually exclusive");
    }
    try (MillraceClient client = connect.connect(context)) {
      Admin admin = client.admin();
      if (cancel || forget) {
        Calls.await(
            ClusterOperations.of(admin)
                .decommission(
                    broker,
                    cancel
                        ? DecommissionAction.DECOMMISSION_CANCEL
                        : DecommissionAction.DECOMMISSION_FORGET),
            connect.requestTimeout());
        context
            .progress()
            .step(
                cancel
                    ? "broker " + broker + " is no longer being decommissioned"
                    : "broker " + broker + " was removed from the cluster");
        return ExitCodes.OK;
      }
      Calls.await(
          ClusterOperations.of(admin).decommission(broker, DecommissionAction.DECOMMISSION_BEGIN),
          connect.requestTimeout());
      if (wait.await(() -> remaining(admin), context.progress())) {
        context
            .progress()
            .step(
                "broker "
                    + broker
                    + " has no replicas left. For a local cluster, run: bin/millrace"
                    + " cluster remove "
                    + broker
                    + ". Otherwise stop the broker and run: bin/millrace broker decommission "
                    + broker
                    + " --forget");
      }
      return ExitCodes.OK;
    }
  }

  private String remaining(Admin admin) throws InterruptedException {
    BrokerInfo info =
        Reassignments.metadata(admin, connect.requestTimeout()).getBrokersList().stream()
            .filter(each -> each.getId() == broker)
            .findFirst()
            .orElse(null);
    if (info == null || info.getReplicas() == 0 && !info.getMetadataVoter()) {
      return "";
    }
    return "broker "
        + broker
        + " still has "
        + Formats.count(info.getReplicas(), "replica")
        + (info.getMetadataVoter() ? " and a vote in the metadata group" : "");
  }
}
