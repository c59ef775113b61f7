package io.millrace.tools.fault;

import io.millrace.client.MillraceClient;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.Formats;
import io.millrace.inspect.ProcessState;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.local.ClusterCommand;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code millrace cluster} subcommands that inject network faults between brokers. */
public final class FaultCommands {
  public static final List<Class<?>> ALL =
      List.of(Isolate.class, Split.class, OneWay.class, Slow.class, Heal.class);

  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);
  private static final String NOTES =
      "Requires a cluster started with --allow-faults. Clients are not affected. Faults accumulate"
          + " and last until cluster heal, or until the broker that injects them restarts.";

  private FaultCommands() {}

  /** Adds faults to the active ones. All affected brokers are checked before any is changed. */
  private static void inject(CommandContext context, Function<ClusterFile, FaultPlan> planner)
      throws IOException, InterruptedException {
    LocalCluster cluster = LocalCluster.open(context.localHome());
    FaultPlan plan = planner.apply(cluster.file());
    try (MillraceClient client = cluster.connect(REQUEST_TIMEOUT)) {
      ClusterOperations operations = ClusterOperations.of(client.admin());
      var merged = new TreeMap<Integer, List<PeerFaults>>();
      for (int id : plan.brokers()) {
        cluster.broker(id).requireRunning();
        merged.put(id, plan.addTo(Calls.await(operations.networkFaults(id), REQUEST_TIMEOUT)));
      }
      String peers = Formats.brokers(plan.peers());
      for (int id : plan.brokers()) {
        Calls.await(operations.setNetworkFaults(id, merged.get(id)), REQUEST_TIMEOUT);
        context.progress().step("injected faults between broker %d and %s", id, peers);
      }
    }
    context.progress().step("remove them with: bin/millrace cluster heal");
  }

  @Command(
      name = "isolate",
      description = {"Drop all traffic between a broker and its peers.", NOTES})
  static final class Isolate extends Subcommand {

    @Mixin private ClusterCommand.BrokerId broker;

    @Override
    protected void run() throws IOException, InterruptedException {
      inject(context, cluster -> FaultPlan.around(cluster, broker.id, FaultPlan.DROP));
    }
  }

  @Command(
      name = "split",
      description = {"Drop all traffic between two sets of brokers.", NOTES})
  static final class Split extends Subcommand {

    @Parameters(paramLabel = "SIDE/SIDE", description = "The brokers on each side, such as 1/2,3.")
    private String sides;

    @Override
    protected void run() throws IOException, InterruptedException {
      inject(context, cluster -> FaultPlan.split(cluster, sides));
    }
  }

  @Command(
      name = "one-way",
      description = {"Drop traffic from one broker to another.", NOTES})
  static final class OneWay extends Subcommand {

    @Parameters(paramLabel = "FROM>TO", description = "The direction, such as '1>2' or 1:2.")
    private String direction;

    @Override
    protected void run() throws IOException, InterruptedException {
      inject(context, cluster -> FaultPlan.oneWay(cluster, direction));
    }
  }

  @Command(
      name = "slow",
      description = {"Delay or lose messages between a broker and its peers.", NOTES})
  static final class Slow extends Subcommand {
    private static final Duration MAX_DELAY = Duration.ofSeconds(10);

    @Mixin private ClusterCommand.BrokerId broker;

    @Option(names = "--latency", paramLabel = "TIME", description = "Delay in each direction.")
    private Duration latency;

    @Option(names = "--jitter", paramLabel = "TIME", description = "Maximum extra random delay.")
    private Duration jitter;

    @Option(
        names = "--loss",
        paramLabel = "PERCENT",
        converter = Quantities.PercentConverter.class,
        description = "Percentage of messages to drop, such as 1%%.")
    private Double loss;

    @Override
    protected void run() throws IOException, InterruptedException {
      if (latency == null && jitter == null && loss == null) {
        throw new UsageException("slow needs --latency, --jitter or --loss");
      }
      FlowFaults faults =
          FlowFaults.newBuilder()
              .setLatencyMillis(delayMillis("--latency", latency))
              .setJitterMillis(delayMillis("--jitter", jitter))
              .setLossPercent(loss == null ? 0 : loss)
              .build();
      inject(context, cluster -> FaultPlan.around(cluster, broker.id, faults));
    }

    private static int delayMillis(String option, Duration delay) {
      Quantities.requireInRange(option, delay, Duration.ZERO, MAX_DELAY);
      return delay == null ? 0 : (int) delay.toMillis();
    }
  }

  @Command(name = "heal", description = "Remove all injected network faults.")
  static final class Heal extends Subcommand {

    @Override
    protected void run() throws IOException, InterruptedException {
      LocalCluster cluster = LocalCluster.open(context.localHome());
      var errors = new ArrayList<String>();
      try (MillraceClient client = cluster.connect(REQUEST_TIMEOUT)) {
        // Faults are kept in memory, so a broker that is down has none.
        for (int id : cluster.brokersIn(ProcessState.RUNNING, ProcessState.PAUSED)) {
          try {
            cluster.broker(id).requireRunning();
            Calls.await(
                ClusterOperations.of(client.admin()).setNetworkFaults(id, List.of()),
                REQUEST_TIMEOUT);
            context.progress().step("removed all faults from broker " + id);
          } catch (MillraceException | CommandException e) {
            errors.add(e.getMessage());
          }
        }
      }
      if (!errors.isEmpty()) {
        throw new CommandException(String.join("; ", errors));
      }
    }
  }
}
