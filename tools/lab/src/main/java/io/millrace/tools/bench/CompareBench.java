package io.millrace.tools.bench;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.local.LocalCluster;
import io.millrace.tools.records.ProducerOptions;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.kafka.common.KafkaException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace bench compare}. The method is described in docs/reference/performance.md. */
@Command(
    name = "compare",
    description = {
      "Run the same workloads against Millrace and Kafka, in alternating pairs.",
      "Every combination of the listed values is measured. Ratios are Millrace's median divided by Kafka's."
    })
final class CompareBench extends ClientCommand {
  private static final Duration SIGNAL_GRACE = Duration.ofSeconds(30);

  /** Long enough to include journal flushes, checkpoints, segment rolls and retention. */
  private static final Duration LATENCY_RUN = Duration.ofMinutes(2);

  /** Short, because a run at peak writes hundreds of megabytes per second. */
  private static final Duration THROUGHPUT_RUN = Duration.ofSeconds(5);

  /** A side is warm once compiling has taken less of its CPU time than this, in several runs. */
  private static final double WARM_PERCENT = 5;

  private static final int WARM_RUNS = 3;

  private final LatencyPlot plot = new LatencyPlot();
  private final List<Comparison> finished = new ArrayList<>();
  private volatile boolean stopped;

  @Mixin private ProducerOptions producerOptions;
  @Mixin private ScenarioOptions scenarioOptions;

  @Option(
      names = "--kafka",
      required = true,
      paramLabel = "HOST:PORT,...",
      description = "Kafka's bootstrap servers.")
  private String kafkaBootstrap;

  @Option(
      names = "--kafka-property",
      paramLabel = "KEY=VALUE",
      description = "Setting of Kafka's clients (repeatable).")
  private Map<String, String> kafkaProperties = new HashMap<>();

  @Option(
      names = "--kafka-pids",
      split = ",",
      paramLabel = "PID",
      description = "Kafka's local processes. Compares their CPU time with the cluster in --home.")
  private List<Long> kafkaPids = List.of();

  @Option(names = "--pairs", paramLabel = "N", description = "Runs per side. Default: 3")
  private int pairs = 3;

  @Option(
      names = "--duration",
      paramLabel = "TIME",
      description = "Time per run. Default: 2m at a fixed rate, otherwise 5s")
  private Duration duration;

  @Option(
      names = "--warm-up",
      paramLabel = "TIME",
      description =
          "Longest warm-up of a scenario. With --kafka-pids on Linux, it ends once both sides have"
              + " nearly stopped compiling. Otherwise the first scenario takes all of it. Default: 10m")
  private Duration warmUp = Duration.ofMinutes(10);

  @Option(
      names = "--report",
      paramLabel = "DIR",
      description =
          "Directory for results.json and latency.svg, which are updated after each scenario.")
  private Path report;

  @Override
  protected void run() throws IOException, InterruptedException {
    Quantities.requireAtLeast("--pairs", pairs, 1);
    Quantities.requireAtLeast("--duration", duration, Duration.ofMillis(100));
    try {
      compareAll(scenarioOptions.scenarios(), producerOptions.config(requestTimeout()));
    } catch (KafkaException e) {
      Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
      throw new CommandException("Kafka at %s: %s", kafkaBootstrap, cause.getMessage());
    } finally {
      if (!finished.isEmpty()) {
        print(output());
      }
    }
  }

  private void compareAll(List<Scenario> scenarios, ProducerConfig config)
      throws IOException, InterruptedException {
    var kafkaMeter =
        new CpuMeter(kafkaPids.stream().map(CompareBench::process).toList(), localBrokers());
    var millraceMeter = new CpuMeter(kafkaMeter.others(), kafkaMeter.brokers());
    MillraceClient client = client();
    try (var kafka = new KafkaDriver(kafkaBootstrap, kafkaProperties, requestTimeout())) {
      var millrace = new MillraceDriver(client, requestTimeout());
      if (report != null) {
        Files.createDirectories(report);
      }
      context.onSignal(() -> stopped = true, SIGNAL_GRACE);
      for (Scenario scenario : scenarios) {
        progress().step("%d of %d: %s", finished.size() + 1, scenarios.size(), scenario);
        try (var theirs = new Contender(kafka, kafkaMeter, scenario, config, this::checkSignal);
            var ours =
                new Contender(millrace, millraceMeter, scenario, config, this::checkSignal)) {
          warmUp(scenario, ours, theirs);
          finished.add(measure(scenario, ours, theirs));
          writeReport(scenario, ours, theirs);
        }
      }
    }
  }

  private List<ProcessHandle> localBrokers() throws IOException {
    if (kafkaPids.isEmpty()) {
      return List.of();
    }
    if (connect.hasBootstrap(context)) {
      throw new UsageException("--kafka-pids needs the local cluster; use --home, not --bootstrap");
    }
    LocalCluster cluster = LocalCluster.open(context.localHome());
    cluster.requireAllRunning(1);
    List<ProcessHandle> brokers = new ArrayList<>();
    for (int id : cluster.file().ids()) {
      brokers.add(process(cluster.broker(id).pid()));
    }
    return brokers;
  }

  private static ProcessHandle process(long pid) {
    return ProcessHandle.of(pid)
        .orElseThrow(() -> new UsageException("there is no process %d on this machine", pid));
  }

  /**
   * Discards short pairs until both sides are warm. Kafka's JVMs compile for minutes longer than
   * Millrace's, so a fixed, short warm-up would flatter Millrace.
   */
  private void warmUp(Scenario scenario, Contender millrace, Contender kafka)
      throws InterruptedException {
    millrace.prepare();
    kafka.prepare();
    Progress progress = progress();
    Stopwatch elapsed = Stopwatch.start();
    Duration run = Collections.min(List.of(durationOf(scenario), THROUGHPUT_RUN));
    int warmRuns = 0;
    progress.show("warming up");
    do {
      millrace.replaceTopicIfLarge();
      kafka.replaceTopicIfLarge();
      Double ours = millrace.run(run).get(Metric.COMPILING);
      Double theirs = kafka.run(run).get(Metric.COMPILING);
      if (ours == null || theirs == null) {
        warmRuns = finished.isEmpty() ? 0 : WARM_RUNS;
        progress.show("warming up: %s", elapsed);
      } else {
        warmRuns = Math.max(ours, theirs) < WARM_PERCENT ? warmRuns + 1 : 0;
        progress.show(
            "warming up: %s; compiling takes %.0f%% of Millrace's CPU time and %.0f%% of Kafka's",
            elapsed, ours, theirs);
      }
    } while (warmRuns < WARM_RUNS && !elapsed.hasElapsed(warmUp));
    progress.clear();
    progress.step("warmed up for %s", elapsed);
  }

  private Comparison measure(Scenario scenario, Contender millrace, Contender kafka)
      throws IOException, InterruptedException {
    Progress progress = progress();
    List<Map<Metric, Double>> ours = new ArrayList<>();
    List<Map<Metric, Double>> theirs = new ArrayList<>();
    for (int pair = 1; pair <= pairs; pair++) {
      progress.show("pair %d of %d", pair, pairs);
      // The order alternates, so that a trend such as JIT compilation favors neither side.
      if (pair % 2 == 1) {
        ours.add(measuredRun(millrace, scenario));
        theirs.add(measuredRun(kafka, scenario));
      } else {
        theirs.add(measuredRun(kafka, scenario));
        ours.add(measuredRun(millrace, scenario));
      }
    }
    progress.clear();
    return new Comparison(scenario, new Comparison.Runs(ours), new Comparison.Runs(theirs));
  }

  /**
   * Writes the dirty pages of local brokers to disk, and then runs. A system that does not fsync
   * leaves gigabytes of them, which the kernel would write during the other system's run.
   */
  private Map<Metric, Double> measuredRun(Contender contender, Scenario scenario)
      throws IOException, InterruptedException {
    if (!kafkaPids.isEmpty() && new ProcessBuilder("sync").inheritIO().start().waitFor() != 0) {
      throw new CommandException("sync failed, so the previous run would disturb the next one");
    }
    return contender.run(durationOf(scenario));
  }

  private Duration durationOf(Scenario scenario) {
    return Objects.requireNonNullElse(
        duration, scenario.hasFixedRate() ? LATENCY_RUN : THROUGHPUT_RUN);
  }

  private void checkSignal() {
    if (stopped) {
      throw new SignalException("after %s", Formats.count(finished.size(), "scenario"));
    }
  }

  private void print(Output output) {
    boolean withRuns = output.format() == Output.Format.json;
    var rows = finished.stream().flatMap(each -> each.rows(withRuns).stream()).toList();
    output.rows(Output.Rows.from(rows));
  }

  private void writeReport(Scenario scenario, Contender millrace, Contender kafka)
      throws IOException {
    if (report == null) {
      return;
    }
    var json = new ByteArrayOutputStream();
    print(new Output(Output.Format.json, new PrintStream(json, false, UTF_8)));
    Files.write(report.resolve("results.json"), json.toByteArray());
    if (scenario.hasFixedRate()) {
      plot.add(scenario, millrace.latenciesOfLast(pairs), kafka.latenciesOfLast(pairs));
      Files.writeString(report.resolve("latency.svg"), plot.svg(durationOf(scenario)));
    }
  }
}
