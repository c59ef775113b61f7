package io.millrace.tools.local;

import io.millrace.broker.io.DirectorySize;
import io.millrace.client.MillraceClient;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.DecommissionAction;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Plan;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace cluster}. Each annotated method is a subcommand. */
@Command(
    name = "cluster",
    description = "Run a local cluster, configure one for several machines, or check any.",
    subcommands = {UpCommand.class, StatusCommand.class, LogsCommand.class, ConfigureCommand.class})
public final class ClusterCommand extends BaseCommand {

  /** The broker that a subcommand acts on. */
  public static final class BrokerId {
    @Parameters(paramLabel = "N", description = "Broker id, as shown by cluster status.")
    public int id;
  }

  static final class StartTimeout {
    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = "60s",
        description = "Time to wait for startup. Default: ${DEFAULT-VALUE}")
    Duration value;
  }

  static final class StopTimeout {
    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = "30s",
        description = "Time to wait for shutdown. Default: ${DEFAULT-VALUE}")
    Duration value;
  }

  @Command(name = "down", description = "Stop all brokers, and kill any that exceed the timeout.")
  void down(@Mixin StopTimeout timeout) throws IOException, InterruptedException {
    stopAll(timeout.value);
  }

  private void stopAll(Duration timeout) throws IOException, InterruptedException {
    List<Integer> killed = cluster().down(timeout);
    if (!killed.isEmpty()) {
      throw new CommandException(
          "the cluster is down, but %s had to be killed after %s",
          Formats.brokers(killed), Formats.duration(timeout));
    }
    progress().step("the cluster is down");
  }

  @Command(name = "start", description = "Start a broker and wait until it is ready.")
  void start(@Mixin BrokerId broker, @Mixin StartTimeout timeout)
      throws IOException, InterruptedException {
    cluster().start(broker.id, timeout.value, progress());
  }

  @Command(name = "stop", description = "Stop a broker cleanly, transferring its leaderships.")
  void stop(@Mixin BrokerId broker, @Mixin StopTimeout timeout)
      throws IOException, InterruptedException {
    cluster().broker(broker.id).stop(timeout.value);
    report(broker.id, "stopped", "start");
  }

  @Command(name = "restart", description = "Restart all brokers, for example after an upgrade.")
  void restart(
      @Option(
              names = "--rolling",
              description =
                  "Stay available: stop one broker at a time, and only while all are in sync.")
          boolean rolling,
      @Mixin StartTimeout timeout)
      throws IOException, InterruptedException {
    LocalCluster cluster = cluster();
    if (rolling) {
      cluster.rollingRestart(timeout.value, progress());
    } else {
      stopAll(timeout.value);
      cluster.up(null, timeout.value, progress());
    }
    output().fields(Map.of("restarted", cluster.file().ids()));
  }

  @Command(name = "kill", description = "Kill a broker with SIGKILL to simulate a crash.")
  void kill(@Mixin BrokerId broker) throws IOException, InterruptedException {
    cluster().broker(broker.id).kill();
    report(broker.id, "killed", "start");
  }

  @Command(name = "pause", description = "Suspend a broker with SIGSTOP to simulate a long pause.")
  void pause(@Mixin BrokerId broker) throws IOException, InterruptedException {
    cluster().broker(broker.id).pause();
    report(broker.id, "paused", "resume");
  }

  @Command(name = "resume", description = "Resume a paused broker with SIGCONT.")
  void resume(@Mixin BrokerId broker) throws IOException, InterruptedException {
    cluster().broker(broker.id).resume();
    progress().step("broker %d resumed", broker.id);
  }

  @Command(
      name = "wipe",
      description = {
        "Delete a stopped broker's data to simulate the loss of its disk.",
        "At its next start, it resyncs every partition that still has a majority."
      })
  void wipe(@Mixin BrokerId broker, @Mixin DryRun dryRun) throws IOException, InterruptedException {
    cluster().checkWipe(broker.id);
    Path data = context.home().dataDirectory(broker.id);
    String before = Formats.bytes(DirectorySize.of(data));
    if (!dryRun.stops(context, new Plan().add(data.toString(), "files", before, null))) {
      cluster().wipe(broker.id);
      report(broker.id, "wiped", "start");
    }
  }

  @Command(
      name = "add",
      description = {
        "Add a broker to the running cluster.",
        "Move existing partitions to it with: bin/millrace partition reassign --rebalance --apply",
        "With three brokers, replicate older topics with: bin/millrace topic alter T --replicas 3"
      })
  void add(
      @Option(names = "--port", paramLabel = "PORT", description = "Default: the highest port + 1")
          Integer port,
      @Mixin StartTimeout timeout)
      throws IOException, InterruptedException {
    LocalCluster cluster = cluster();
    Member added = cluster.add(port);
    progress().step("added broker %d; starting it", added.id());
    cluster.start(added.id(), timeout.value, progress());
    var fields = new LinkedHashMap<String, Object>();
    fields.put("broker", added.id());
    fields.put("address", added.address());
    output().fields(fields);
  }

  @Command(name = "remove", description = "Remove a decommissioned broker, keeping its files.")
  void remove(@Mixin BrokerId broker, @Mixin StopTimeout timeout)
      throws IOException, InterruptedException {
    int id = broker.id;
    LocalCluster cluster = cluster();
    BrokerProcess process = cluster.broker(id);
    ClusterHealth view =
        ClusterProbe.await(cluster, timeout.value, ClusterHealth::metadataProblems);
    Optional<BrokerInfo> registration = view.registration(id);
    if (registration.isPresent() && !ClusterHealth.isDrained(registration.get())) {
      throw new CommandException(
          "broker %d is still in use; first run: bin/millrace broker decommission %d", id, id);
    }
    if (!process.isDown()) {
      process.stop(timeout.value);
    }
    if (registration.isPresent()) {
      try (MillraceClient client = cluster.connect(timeout.value)) {
        Calls.await(
            ClusterOperations.of(client.admin())
                .decommission(id, DecommissionAction.DECOMMISSION_FORGET),
            timeout.value);
      }
    }
    Path archive = cluster.remove(id);
    progress().step("broker %d removed; its files are in %s", id, archive);
  }

  private LocalCluster cluster() {
    return LocalCluster.open(context.localHome());
  }

  private void report(int id, String state, String next) {
    progress()
        .step("broker %d %s; %s it with: bin/millrace cluster %s %d", id, state, next, next, id);
  }
}
