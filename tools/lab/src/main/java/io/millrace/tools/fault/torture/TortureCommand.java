package io.millrace.tools.fault.torture;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.fault.torture.cluster.ClientProxy;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.ProcessCluster;
import io.millrace.tools.fault.torture.cluster.Setup;
import io.millrace.tools.fault.torture.cluster.Step;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.report.Report;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace torture}. */
@Command(
    name = "torture",
    description = {
      "Run random faults against a new cluster and check its guarantees.",
      "Keeps the brokers' files and the history in a new directory under --home."
          + " Exits with 1 if a guarantee was violated."
    })
public final class TortureCommand extends Subcommand {

  @Option(names = "--seed", paramLabel = "N", description = "Selects the schedule. Default: random")
  private long seed = new Random().nextInt(1_000_000);

  @Option(
      names = "--duration",
      paramLabel = "TIME",
      defaultValue = "2m",
      description = "Start no more faults after this time. Default: ${DEFAULT-VALUE}")
  private Duration duration;

  @Option(names = "--brokers", paramLabel = "N", description = "3 or 5. Default: ${DEFAULT-VALUE}")
  private int brokers = 3;

  @Option(
      names = "--report",
      paramLabel = "FILE",
      description = "HTML report. Default: report.html in the run's directory")
  private Path reportFile;

  @Option(
      names = "--faults",
      paramLabel = "FAULT",
      split = ",",
      description = "Any of ${COMPLETION-CANDIDATES}. Default: all")
  private Set<Fault> faults = EnumSet.allOf(Fault.class);

  @Option(
      names = "--rate",
      paramLabel = "N",
      description = "Records per second. Default: ${DEFAULT-VALUE}")
  private int rate = 200;

  @Option(
      names = "--base-port",
      paramLabel = "PORT",
      description = "First of the brokers' ports. Default: ${DEFAULT-VALUE}")
  private int basePort = 19_851;

  @Option(names = "--kafka", description = "Also run producers and a group of Kafka's Java client.")
  private boolean kafka;

  @Option(
      names = "--fsync",
      paramLabel = "POLICY",
      description = "always, interval or os. Default: chosen by the seed")
  private FsyncPolicy fsync;

  @Option(
      names = "--secure",
      description = "Require TLS and logins, or not with =false. Default: chosen by the seed")
  private Boolean secure;

  @Option(
      names = "--greedy",
      description = "Send extreme requests, or not with =false. Default: chosen by the seed")
  private Boolean greedy;

  @Option(
      names = "--transactions",
      description = "Also run transactions, or not with =false. Default: chosen by the seed")
  private Boolean transactions;

  private volatile boolean signalled;
  private Stopwatch elapsed;

  @Override
  protected void run() throws IOException, InterruptedException {
    validate();
    Setup chosen = Setup.random(seed);
    var setup =
        new Setup(
            seed,
            Objects.requireNonNullElse(fsync, chosen.fsync()),
            Objects.requireNonNullElse(secure, chosen.secure()),
            Objects.requireNonNullElse(greedy, chosen.greedy()),
            Objects.requireNonNullElse(transactions, chosen.transactions()));
    Path parent = Files.createDirectories(context.home().directory());
    Path directory = Files.createTempDirectory(parent, "torture-" + seed + "-");
    Path html = Objects.requireNonNullElse(reportFile, directory.resolve("report.html"));
    Files.writeString(html, ""); // Fails now rather than after the run.
    progress().step("%s, %d brokers, files in %s", setup, brokers, directory);

    Report report = torture(new ClusterHome(directory), setup);
    report.writeHistory(directory.resolve("history.tsv"));
    report.writeHtml(html, setup + ", " + brokers + " brokers, faults drawn from " + faults);

    Output.Rows violations = Output.Rows.of("violation");
    report.violations().forEach(violations::add);
    var fields = new LinkedHashMap<String, Object>();
    fields.put("seed", String.valueOf(seed));
    fields.put("setup", setup.toString());
    fields.put("verdict", report.verdict());
    fields.put("report", html.toString());
    fields.put("violations", violations);
    output().fields(fields);
    failIf(!report.violations().isEmpty());
  }

  private void validate() {
    if (brokers != 3 && brokers != 5) {
      throw new UsageException("--brokers must be 3 or 5, but is " + brokers);
    }
    Quantities.requireAtLeast("--rate", rate, 10);
    Quantities.requireAtLeast("--duration", duration, Duration.ofSeconds(1));
    if (faults.removeAll(ProcessCluster.UNSUPPORTED)) {
      progress()
          .step(
              "skipping %s, which need the simulated disk of: mvn verify -Pfaults",
              ProcessCluster.UNSUPPORTED);
    }
    if (fsync == FsyncPolicy.UNKNOWN) {
      throw new UsageException("--fsync must be always, interval or os");
    }
    if (!ClientProxy.isSupported() && faults.removeAll(ClientProxy.FAULTS)) {
      progress().step("skipping %s, which need 127.0.0.2 and 127.0.0.3", ClientProxy.FAULTS);
    }
    if (faults.isEmpty()) {
      throw new UsageException("--faults names no fault that works on broker processes");
    }
  }

  private Report torture(ClusterHome home, Setup setup) throws IOException, InterruptedException {
    Progress progress = progress();
    boolean proxied = !Collections.disjoint(faults, ClientProxy.FAULTS);
    String host = proxied ? ClientProxy.BROKER_HOST : null;
    var settings =
        new LocalCluster.Settings(brokers, basePort, host, "256m", true, setup.secure(), null);
    context.onSignal(() -> signalled = true, TestCluster.RECOVERY_TIMEOUT.multipliedBy(5));
    try (var cluster =
        new ProcessCluster(home, LocalCluster.openOrCreate(home, settings), progress, kafka)) {
      LocalCluster local = cluster.local();
      TestCluster.SETTINGS.forEach((name, value) -> local.addSetting(name, broker -> value));
      if (proxied) {
        local.addSetting("forwarded.listen", broker -> ClientProxy.forwarded(broker.address()));
        local.addSetting(
            "kafka.forwarded.listen", broker -> ClientProxy.forwarded(broker.kafkaAddress()));
      }
      // The brokers restart too often to benefit from the optimizing compiler.
      var javaOptions = List.of("-XX:TieredStopAtLevel=1", "-ea:io.millrace...");
      local.up(javaOptions, TestCluster.RECOVERY_TIMEOUT, progress);
      Stream<Step> schedule =
          Step.random(seed, faults)
              .takeWhile(step -> continueFaults())
              .peek(
                  step ->
                      progress.step(
                          "%4.0f s  %s for %s, then %s",
                          elapsed.seconds(),
                          Formats.of(step.fault()),
                          Formats.millis(step.millis()),
                          Formats.of(step.then())));
      return Torture.run(cluster, schedule.iterator(), setup, rate);
    }
  }

  /**
   * Returns whether there is time for another fault, and otherwise announces the final checks. The
   * duration starts at the first fault, so that a slow startup cannot use it up.
   */
  private boolean continueFaults() {
    if (elapsed == null) {
      elapsed = Stopwatch.start();
    }
    if (signalled || elapsed.hasElapsed(duration)) {
      progress().step("no more faults; draining the queues and checking, which can take minutes");
      return false;
    }
    return true;
  }
}
