package io.millrace.tools.bench;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.AckRecorder;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.ReadBack;
import io.millrace.tools.fault.Workload;
import io.millrace.tools.local.LocalCluster;
import io.millrace.tools.records.Outcomes;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import picocli.CommandLine.Option;

/**
 * One failover measurement on a topic with a single partition. It waits for steady acks, fails the
 * leader, waits for steady acks again, restores the broker and verifies the partition.
 */
final class FailoverRun {
  static final int VALUE_BYTES = 100;

  /** A lower rate could not keep the pauses between acks below {@link #MAX_STEADY_GAP}. */
  static final double MIN_RATE = 10;

  private static final Duration MAX_STEADY_GAP = Duration.ofMillis(200);
  private static final Duration WARM_UP = Duration.ofSeconds(1);

  /** Longer than the producer's default delivery timeout. */
  private static final Duration TIMEOUT = Duration.ofSeconds(150);

  enum Fault {
    kill,
    restart,
    pause
  }

  static final class Options {
    @Option(
        names = "--fault",
        paramLabel = "FAULT",
        description = "kill (SIGKILL), restart (clean) or pause (SIGSTOP). Default: kill")
    Fault fault = Fault.kill;

    @Option(
        names = "--rate",
        paramLabel = "N",
        description = "Records per second. Default: ${DEFAULT-VALUE}")
    double rate = 1_000;

    @Option(
        names = "--steady",
        paramLabel = "TIME",
        defaultValue = "10s",
        description = "Time of steady acks before the fault. Default: ${DEFAULT-VALUE}")
    Duration steady;

    @Option(
        names = "--after",
        paramLabel = "TIME",
        defaultValue = "8s",
        description = "Time of steady acks after the fault. Default: ${DEFAULT-VALUE}")
    Duration after;

    @Option(
        names = "--pause-for",
        paramLabel = "TIME",
        defaultValue = "10s",
        description = "Length of the pause with --fault pause. Default: ${DEFAULT-VALUE}")
    Duration pauseFor;

    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        defaultValue = "90s",
        description = "Time limit for each phase of a run. Default: ${DEFAULT-VALUE}")
    Duration limit;
  }

  /** The measurements by name, and the reasons why the run failed, if any. */
  record Result(Map<String, Object> fields, List<String> violations) {
    double metric(String name) {
      return (Double) fields.get(name);
    }
  }

  private final LocalCluster cluster;
  private final MillraceClient control;
  private final TopicDescription topic;
  private final Options options;
  private final Progress progress;
  private final BooleanSupplier stopped;
  private final LoadRecords records;
  private final LoadVerifier verifier = new LoadVerifier();
  private final Map<String, Object> fields = new LinkedHashMap<>();
  private final List<String> violations = new ArrayList<>();
  private Stopwatch steadyFor;

  FailoverRun(
      LocalCluster cluster,
      MillraceClient control,
      TopicDescription topic,
      Options options,
      Progress progress,
      BooleanSupplier stopped) {
    this.cluster = cluster;
    this.control = control;
    this.topic = topic;
    this.options = options;
    this.progress = progress;
    this.stopped = stopped;
    this.records = LoadRecords.ofSize(topic.name(), VALUE_BYTES);
  }

  /** Runs the measurement. The result is incomplete if the run was stopped. */
  Result run(int number) throws IOException, InterruptedException {
    fields.put("run", number);
    cluster.awaitInSync(options.limit);
    // The workload gets a new client with default settings, as an application would have.
    try (var client =
            MillraceClient.connect(cluster.clientConfig(cluster.file().addresses()).build());
        var readBack = ReadBack.open(control, topic, records, verifier);
        var workload =
            new Workload(
                client.producer(ProducerConfig.builder().maxBlock(Duration.ZERO).build()),
                records,
                verifier)) {
      workload.start(1, options.rate, Long.MAX_VALUE, Workload.AckListener.NONE);
      boolean warmedUp = awaitSteadyAcks(workload, WARM_UP);
      workload.acks().resetGaps();
      if (!warmedUp || !awaitSteadyAcks(workload, options.steady)) {
        throw new CommandException("acks were not steady before the fault: " + workload.outcomes());
      }
      if (!stopped.getAsBoolean()) {
        failAndRestore(awaitLeader(), workload);
        readBack.start(record -> {});
        readBack.finish(options.limit, stopped);
        verify(workload.outcomes());
      }
    }
    return new Result(fields, violations);
  }

  private void failAndRestore(int leader, Workload workload)
      throws IOException, InterruptedException {
    int metadataLeader = Calls.await(control.admin().describeCluster(), TIMEOUT).metadataLeader();
    fields.put("broker", leader);
    fields.put("metadataLeader", metadataLeader == leader);
    AckRecorder acks = workload.acks();
    fields.put("beforeMillis", Distribution.millis(acks.resetGaps().nanos()));
    long faultNanos = System.nanoTime();
    Stopwatch sinceRestore;
    try {
      injectFault(leader);
      if (!awaitSteadyAcks(workload, options.after)) {
        violations.add("acks did not resume within --timeout");
      }
      fields.put("newLeader", leader());
      workload.finish(TIMEOUT, stopped);
    } finally {
      sinceRestore = Stopwatch.start();
      cluster.ensureRunning(leader, TIMEOUT, progress);
    }
    cluster.awaitInSync(options.limit);
    fields.put("gapMillis", Distribution.millis(acks.longestGap().nanos()));
    fields.put("gapBeganMillis", Distribution.millis(acks.longestGap().startNanos() - faultNanos));
    fields.put("maxAckMillis", acks.latencyMillis(100));
    fields.put("syncMillis", Distribution.millis(sinceRestore.nanos()));
  }

  private void injectFault(int leader) throws IOException, InterruptedException {
    switch (options.fault) {
      case kill -> cluster.broker(leader).kill();
      case pause -> {
        cluster.broker(leader).pause();
        Waits.until(options.pauseFor, stopped::getAsBoolean);
        cluster.broker(leader).resume();
      }
      case restart -> {
        cluster.broker(leader).stop(TIMEOUT);
        cluster.start(leader, TIMEOUT, progress);
      }
    }
  }

  private void verify(Outcomes outcomes) {
    LoadVerifier.Counts counts = verifier.counts();
    if (!counts.isVerified()) {
      violations.add(counts.verdict());
      verifier.examples().forEach(progress::step);
    }
    fields.put("sent", outcomes.sent());
    fields.put("acked", outcomes.done());
    fields.put("notDone", outcomes.notDone());
    fields.put("unknown", outcomes.unknown());
    fields.put("unknownStored", counts.unknownAppeared());
    fields.put("readBack", counts.read());
    fields.put("errors", outcomes.failures().stream().map(Outcomes.Failure::code).toList());
    fields.put("violations", violations);
  }

  /** Waits for an uninterrupted period of acks, or for a stop. Returns false on timeout. */
  private boolean awaitSteadyAcks(Workload workload, Duration period) throws InterruptedException {
    steadyFor = Stopwatch.start();
    return Waits.until(
        options.limit.plus(period),
        () -> {
          if (!workload.acks().ackedSince(System.nanoTime() - MAX_STEADY_GAP.toNanos())) {
            steadyFor = Stopwatch.start();
          }
          return steadyFor.hasElapsed(period) || stopped.getAsBoolean();
        });
  }

  /** The leader is briefly unknown during a leadership transfer. */
  private int awaitLeader() throws InterruptedException {
    int[] leader = {0};
    if (!Waits.until(options.limit, () -> (leader[0] = leader()) != 0)) {
      throw new CommandException("%s-0 has no known leader", topic.name());
    }
    return leader[0];
  }

  private int leader() throws InterruptedException {
    var description = Calls.await(control.admin().describeTopic(topic.name()), TIMEOUT);
    return description.partitions().get(0).leader();
  }
}
