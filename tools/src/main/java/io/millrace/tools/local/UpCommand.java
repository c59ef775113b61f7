package io.millrace.tools.local;

import io.millrace.tools.MillraceCommand;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace cluster up}. */
@Command(
    name = "up",
    description = {
      "Start the cluster of --home, or make one there, and wait until it serves.",
      "Brokers that run already are left alone."
    })
final class UpCommand extends ClusterCommand.Local {
  @Option(names = "--brokers", paramLabel = "N", description = "1, 3 or 5. Default: 3")
  private Integer brokers;

  @Option(
      names = "--base-port",
      paramLabel = "PORT",
      description = "Port of broker 1; the others take the ports after it. Default: 19801")
  private Integer basePort;

  @Option(
      names = "--host",
      paramLabel = "ADDRESS",
      description = "Address that the brokers listen on. Default: 127.0.0.1")
  private String host;

  @Option(
      names = "--heap",
      paramLabel = "SIZE",
      description = "Heap of each broker, as Java's -Xmx. Default: 512m")
  private String heap;

  @Option(
      names = "--java-option",
      paramLabel = "OPTION",
      description = "Further option of the brokers' Java; may be repeated")
  private List<String> javaOptions = List.of();

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      defaultValue = ClusterCommand.START_LIMIT,
      converter = Quantities.DurationConverter.class,
      description = "How long the start may take. Default: ${DEFAULT-VALUE}")
  private Duration timeout;

  @Option(
      names = "--allow-faults",
      negatable = true,
      description =
          "Let the brokers take isolate, split, one-way and slow; for tests and learning. Kept"
              + " for later starts until --no-allow-faults; counts for a broker from its next"
              + " start on. Default: no")
  private Boolean allowFaults;

  UpCommand(MillraceCommand root) {
    super(root);
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (brokers != null && brokers != 1 && brokers != 3 && brokers != 5) {
      throw new UsageException("--brokers " + brokers + ": a cluster has 1, 3 or 5 brokers");
    }
    LocalCluster.requireHeapSize(heap);
    if (host != null && !host.matches("\\S+")) {
      throw new UsageException("--host '" + host + "' is not an address; write it as 127.0.0.1");
    }
    for (String option : javaOptions) {
      if (!option.startsWith("-")) {
        throw new UsageException(
            "--java-option '" + option + "' is no option of Java; they begin with -");
      }
    }
    boolean before = root.home().hasCluster() && cluster().file().allowFaults();
    LocalCluster cluster =
        LocalCluster.openOrCreate(
            root.home(),
            new LocalCluster.Plan(brokers, basePort, host, heap, javaOptions, allowFaults));
    List<Integer> unchanged =
        cluster.file().allowFaults() == before ? List.of() : cluster.present();
    cluster.up(timeout, root.progress());
    if (!unchanged.isEmpty()) {
      say(
          "faults are "
              + (before ? "still allowed" : "not allowed yet")
              + " on "
              + Formats.brokers(unchanged)
              + ", which ran already; restart with: bin/millrace cluster down, then bin/millrace"
              + " cluster up");
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("clusterId", cluster.file().clusterId());
    fields.put("brokers", cluster.file().brokers().size());
    fields.put("bootstrap", String.join(",", cluster.file().addresses()));
    fields.put("home", cluster.home().directory().toString());
    root.output().fields(fields);
    return ExitCodes.OK;
  }
}
