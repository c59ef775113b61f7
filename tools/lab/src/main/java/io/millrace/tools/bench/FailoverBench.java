package io.millrace.tools.bench;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace bench failover}: repeats a {@link FailoverRun} and summarizes the results. */
@Command(
    name = "failover",
    description = {
      "Fail a partition's leader under load and measure the longest gap between acks.",
      "Uses the local cluster and restores the broker after each run. Exits with 1 if a record is lost,"
          + " duplicated or reordered."
    })
final class FailoverBench extends Subcommand {
  private static final int REPLICAS = 3;
  private static final Duration MIN_TIME = Duration.ofSeconds(1);
  private static final Duration SIGNAL_GRACE = Duration.ofSeconds(60);

  /** Columns that the table format omits. */
  private static final Set<String> DETAILS =
      Set.of("metadataLeader", "sent", "unknownStored", "readBack");

  private volatile boolean stopped;

  @Mixin private FailoverRun.Options options;

  @Option(names = "--runs", paramLabel = "N", description = "Run count. Default: ${DEFAULT-VALUE}")
  private int runs = 20;

  @Override
  protected void run() throws IOException, InterruptedException {
    Quantities.requireAtLeast("--runs", runs, 1);
    Quantities.requireAtLeast("--rate", options.rate, FailoverRun.MIN_RATE);
    Quantities.requireAtLeast("--steady", options.steady, MIN_TIME);
    Quantities.requireAtLeast("--after", options.after, MIN_TIME);
    Quantities.requireAtLeast("--pause-for", options.pauseFor, MIN_TIME);
    Quantities.requireAtLeast("--timeout", options.limit, MIN_TIME);
    LocalCluster cluster = LocalCluster.open(context.localHome());
    cluster.requireAllRunning(REPLICAS);
    context.onSignal(() -> stopped = true, SIGNAL_GRACE);
    String name = "bench-failover-" + UUID.randomUUID().toString().substring(0, 8);
    try (MillraceClient client = cluster.connect(options.limit)) {
      var spec = TopicSpec.of(name, 1, REPLICAS);
      TopicDescription topic = Calls.await(client.admin().createTopic(spec), options.limit);
      List<FailoverRun.Result> results = measure(cluster, client, topic);
      if (results.stream().anyMatch(result -> !result.violations().isEmpty())) {
        throw new CommandException("verification failed; topic %s is kept for inspection", name);
      }
      Calls.await(client.admin().deleteTopic(name), options.limit);
      if (results.size() < runs) {
        throw new SignalException("after %d of %d runs", results.size(), runs);
      }
    }
  }

  private List<FailoverRun.Result> measure(
      LocalCluster cluster, MillraceClient client, TopicDescription topic)
      throws IOException, InterruptedException {
    var results = new ArrayList<FailoverRun.Result>();
    Progress progress = progress();
    try {
      for (int run = 1; run <= runs && !stopped; run++) {
        var result =
            new FailoverRun(cluster, client, topic, options, progress, () -> stopped).run(run);
        if (!stopped) {
          results.add(result);
          progress.step("run %d of %d: longest gap %.0f ms", run, runs, result.metric("gapMillis"));
          result.violations().forEach(progress::step);
        }
      }
    } finally {
      // Report the completed runs even if a later one fails.
      report(results);
    }
    return results;
  }

  private void report(List<FailoverRun.Result> results) {
    if (output().isTable()) {
      results.forEach(result -> result.fields().keySet().removeAll(DETAILS));
    }
    var summary = Rows.of("metric", "min", "median", "p90", "max");
    if (!results.isEmpty()) {
      for (String metric : List.of("gapMillis", "beforeMillis", "maxAckMillis", "syncMillis")) {
        var all = Distribution.of(results.stream().map(result -> result.metric(metric)).toList());
        summary.add(metric, all.min(), all.median(), all.p90(), all.max());
      }
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("bench", "failover");
    fields.put("fault", options.fault);
    fields.put("rate", options.rate);
    fields.put("valueBytes", FailoverRun.VALUE_BYTES);
    fields.put("runsDone", results.size());
    fields.put("violations", results.stream().mapToInt(run -> run.violations().size()).sum());
    fields.put("runs", Rows.from(results.stream().map(FailoverRun.Result::fields).toList()));
    fields.put("summary", summary);
    output().fields(fields);
  }
}
