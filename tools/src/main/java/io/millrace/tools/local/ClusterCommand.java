package io.millrace.tools.local;

import io.millrace.client.admin.Admin;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.DecommissionAction;
import io.millrace.tools.MillraceCommand;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Quantities;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code millrace cluster ...}: brokers on this machine, each a process of its own. */
@Command(
    name = "cluster",
    description = "Run brokers on this machine, each as a process of its own.",
    subcommands = {
      UpCommand.class,
      ClusterCommand.Down.class,
      StatusCommand.class,
      ClusterCommand.Stop.class,
      ClusterCommand.Kill.class,
      ClusterCommand.Start.class,
      ClusterCommand.Pause.class,
      ClusterCommand.Resume.class,
      ClusterCommand.Wipe.class,
      ClusterCommand.Add.class,
      ClusterCommand.Remove.class,
      FaultCommands.Isolate.class,
      FaultCommands.Split.class,
      FaultCommands.OneWay.class,
      FaultCommands.Slow.class,
      FaultCommands.Heal.class
    })
public final class ClusterCommand implements Runnable {
  static final String START_LIMIT = "60s";
  private static final String STOP_LIMIT = "30s";

  @Spec private CommandSpec spec;

  @Override
  public void run() {
    throw new ParameterException(spec.commandLine(), "a command is missing after 'cluster'");
  }

  /** The home is that of the root's options, read when the command runs. */
  abstract static class Local implements Callable<Integer> {
    final MillraceCommand root;

    Local(MillraceCommand root) {
      this.root = root;
    }

    LocalCluster cluster() {
      return LocalCluster.open(root.home());
    }

    void say(String sentence) {
      root.progress().step(sentence);
    }
  }

  /** A command about one broker. */
  abstract static class OneBroker extends Local {
    @Parameters(paramLabel = "N", description = "Number of the broker, as in cluster status")
    int broker;

    OneBroker(MillraceCommand root) {
      super(root);
    }
  }

  @Command(
      name = "down",
      description = "Stop all brokers cleanly: they hand over what they lead, then end.")
  static final class Down extends Local {
    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = STOP_LIMIT,
        converter = Quantities.DurationConverter.class,
        description =
            "After this time a broker that still runs is killed; that loses nothing that was"
                + " acknowledged. Default: ${DEFAULT-VALUE}")
    private Duration timeout;

    Down(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      List<Integer> killed = cluster().down(timeout, root.progress());
      if (killed.isEmpty()) {
        say("the cluster is down");
        return ExitCodes.OK;
      }
      throw new CommandException(
          "the cluster is down, but "
              + Formats.brokers(killed)
              + " did not stop in "
              + Formats.millis(timeout.toMillis())
              + " and had to be killed");
    }
  }

  @Command(
      name = "stop",
      description = "Stop one broker cleanly: it hands over what it leads, then ends.")
  static final class Stop extends OneBroker {
    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = STOP_LIMIT,
        converter = Quantities.DurationConverter.class,
        description =
            "How long to wait; the broker goes on stopping after that. Default: ${DEFAULT-VALUE}")
    private Duration timeout;

    Stop(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      cluster().stop(broker, timeout);
      say(
          "broker "
              + broker
              + " stopped; start it again with: bin/millrace cluster start "
              + broker);
      return ExitCodes.OK;
    }
  }

  @Command(name = "kill", description = "End a broker at once (SIGKILL), as a crash would.")
  static final class Kill extends OneBroker {
    Kill(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      cluster().kill(broker);
      say(
          "broker "
              + broker
              + " killed; start it again with: bin/millrace cluster start "
              + broker);
      return ExitCodes.OK;
    }
  }

  @Command(name = "start", description = "Start a broker that does not run, and wait for it.")
  static final class Start extends OneBroker {
    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = START_LIMIT,
        converter = Quantities.DurationConverter.class,
        description = "How long the start may take. Default: ${DEFAULT-VALUE}")
    private Duration timeout;

    Start(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      cluster().start(broker, timeout, root.progress());
      return ExitCodes.OK;
    }
  }

  @Command(name = "pause", description = "Freeze a broker (SIGSTOP), as a long pause would.")
  static final class Pause extends OneBroker {
    Pause(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      cluster().pause(broker);
      say("broker " + broker + " paused; let it go on with: bin/millrace cluster resume " + broker);
      return ExitCodes.OK;
    }
  }

  @Command(name = "resume", description = "Let a paused broker go on (SIGCONT).")
  static final class Resume extends OneBroker {
    Resume(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      cluster().resume(broker);
      say("broker " + broker + " goes on");
      return ExitCodes.OK;
    }
  }

  @Command(
      name = "wipe",
      description = {
        "Delete all that a stopped broker has, as the loss of its disk would.",
        "After its next start the others give it everything anew, where a majority of them has it."
      })
  static final class Wipe extends OneBroker {
    Wipe(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException {
      cluster().wipe(broker);
      say(
          "broker "
              + broker
              + " is empty; it is made anew by: bin/millrace cluster start "
              + broker);
      return ExitCodes.OK;
    }
  }

  @Command(
      name = "add",
      description = {
        "Add one broker to the running cluster.",
        "It gets new partitions from then on; old ones move to it with: bin/millrace partition"
            + " reassign --rebalance --apply"
      })
  static final class Add extends Local {
    @Option(
        names = "--port",
        paramLabel = "PORT",
        description = "Its port. Default: the one after the highest port of the cluster")
    private Integer port;

    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = START_LIMIT,
        converter = Quantities.DurationConverter.class,
        description = "How long the start may take. Default: ${DEFAULT-VALUE}")
    private Duration timeout;

    Add(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      int added = cluster().add(port, timeout, root.progress());
      var fields = new LinkedHashMap<String, Object>();
      fields.put("broker", added);
      fields.put("address", LocalCluster.open(root.home()).file().member(added).address());
      root.output().fields(fields);
      return ExitCodes.OK;
    }
  }

  @Command(
      name = "remove",
      description = {
        "Stop a broker that was decommissioned, and take it out of the cluster.",
        "Its files are kept beside those of the cluster."
      })
  static final class Remove extends OneBroker {
    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = STOP_LIMIT,
        converter = Quantities.DurationConverter.class,
        description = "How long the stop may take. Default: ${DEFAULT-VALUE}")
    private Duration timeout;

    Remove(MillraceCommand root) {
      super(root);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
      LocalCluster cluster = cluster();
      cluster.file().member(broker);
      cluster.requireRunning();
      List<String> others =
          cluster.file().brokers().stream()
              .filter(member -> member.id() != cluster.file().member(broker).id())
              .map(ClusterFile.Member::address)
              .toList();
      try (var client = ConnectOptions.connect(others, timeout)) {
        BrokerInfo info = describe(client.admin());
        if (info != null
            && (!info.getDraining() || info.getReplicas() > 0 || info.getMetadataVoter())) {
          throw new CommandException(
              "broker "
                  + broker
                  + " has "
                  + Formats.count(info.getReplicas(), "replica")
                  + (info.getMetadataVoter() ? " and a vote in the metadata group" : "")
                  + "; move them away first: bin/millrace broker decommission "
                  + broker);
        }
        if (cluster.pid(broker).isPresent()) {
          cluster.stop(broker, timeout);
        }
        if (info != null) {
          Calls.await(
              client.admin().decommission(broker, DecommissionAction.DECOMMISSION_FORGET), timeout);
        }
      }
      say("broker " + broker + " is removed; its files are in " + cluster.forget(broker));
      return ExitCodes.OK;
    }

    private BrokerInfo describe(Admin admin) throws InterruptedException {
      int answering = Calls.await(admin.describeCluster(), timeout).respondingBroker();
      return Calls.await(admin.brokerMetadata(answering), timeout).getBrokersList().stream()
          .filter(each -> each.getId() == broker)
          .findFirst()
          .orElse(null);
    }
  }
}
