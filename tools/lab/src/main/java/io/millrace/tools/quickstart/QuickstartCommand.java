package io.millrace.tools.quickstart;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.ReadBack;
import io.millrace.tools.fault.Workload;
import io.millrace.tools.local.LocalCluster;
import io.millrace.tools.records.Outcomes;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace quickstart}: shows that no record is lost when a leader crashes. */
@Command(
    name = "quickstart",
    description = {
      "Start three brokers, send lines of text while killing a leader, and verify them.",
      "Reuses an existing cluster in --home. The cluster keeps running afterwards."
    })
public final class QuickstartCommand extends Subcommand {
  private static final int PARTITIONS = 12;
  private static final int REPLICAS = 3;
  private static final int ORDERS = 1_000;
  private static final List<String> PRODUCTS = List.of("kettle", "table", "shirt", "lamp");
  private static final List<String> EVENTS = List.of("ordered", "paid", "packed", "shipped");

  /** The lines are spread over this time, so that the kill happens while they are being sent. */
  private static final double SEND_SECONDS = 5;

  private static final int KILL_AT_PERCENT = 40;
  private static final int RESTART_AT_PERCENT = 70;
  private static final Duration MAX_OUTAGE = Duration.ofSeconds(5);
  private static final Duration TIMEOUT = Duration.ofSeconds(150);

  private final Stopwatch elapsed = Stopwatch.start();

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "Number of lines to send. Default: ${DEFAULT-VALUE}")
  private int lines = 100_000;

  @Option(
      names = "--base-port",
      paramLabel = "PORT",
      description = "First of the brokers' ports. Default: " + LocalCluster.DEFAULT_BASE_PORT)
  private Integer basePort;

  @Option(
      names = "--heap",
      paramLabel = "SIZE",
      description = "Maximum heap size per broker. Default: " + LocalCluster.DEFAULT_HEAP)
  private String heap;

  @Override
  protected void run() throws IOException, InterruptedException {
    Quantities.requireInRange("--count", lines, 100, 1_000_000);
    LocalCluster cluster = startCluster();
    Path directory = Files.createDirectories(context.home().directory().resolve("quickstart"));
    Path readBackFile = directory.resolve("read-back.tsv");
    var verifier = new LoadVerifier();
    try (MillraceClient client = cluster.connect(TIMEOUT)) {
      TopicDescription topic = createTopic(client.admin());
      var records = new LoadRecords(topic.name(), "order-", QuickstartCommand::event);
      writeLines(records, directory.resolve("orders.tsv"));
      int killed;
      try (var out = new BufferedOutputStream(Files.newOutputStream(readBackFile));
          var readBack = ReadBack.open(client, topic, records, verifier);
          var workload = new Workload(client.producer(), records, verifier)) {
        killed = sendWithCrash(workload, cluster, client.admin(), topic.name());
        readBack.start(record -> writeLine(record.key(), record.value(), out));
        readBack.finish(TIMEOUT, () -> false);
      }
      print("read back %,d records into %s", verifier.counts().read(), readBackFile);
      report(topic.name(), killed, verifier.counts());
    }
  }

  private LocalCluster startCluster() throws IOException, InterruptedException {
    // A new cluster is meant for experiments, so it allows network faults.
    Boolean allowFaults = context.home().hasCluster() ? null : Boolean.TRUE;
    var settings = new LocalCluster.Settings(null, basePort, null, heap, allowFaults);
    LocalCluster cluster = LocalCluster.openOrCreate(context.home(), settings);
    print("starting the cluster in %s", context.home().directory());
    cluster.up(null, TIMEOUT, progress());
    cluster.requireAllRunning(REPLICAS);
    print("cluster is up: %s", String.join(", ", cluster.file().addresses()));
    return cluster;
  }

  private TopicDescription createTopic(Admin admin) throws InterruptedException {
    List<String> existing = Calls.await(admin.listTopics(), TIMEOUT);
    int number = 1;
    while (existing.contains("quickstart-" + number)) {
      number++;
    }
    var spec = TopicSpec.of("quickstart-" + number, PARTITIONS, REPLICAS);
    TopicDescription topic = Calls.await(admin.createTopic(spec), TIMEOUT);
    print(
        "created topic %s: %d partitions, %d replicas, fsync %s",
        topic.name(), PARTITIONS, REPLICAS, Formats.of(topic.fsync()));
    return topic;
  }

  private static String event(int order, long number) {
    String product = PRODUCTS.get(order % PRODUCTS.size());
    return " " + product + " #" + order + " " + EVENTS.get((int) (number % EVENTS.size()));
  }

  private void writeLines(LoadRecords records, Path file) throws IOException {
    try (var out = new BufferedOutputStream(Files.newOutputStream(file))) {
      for (int i = 0; i < lines; i++) {
        var record = records.record(i % ORDERS, i / ORDERS);
        writeLine(record.key(), record.value(), out);
      }
    }
    print("sending %,d lines, keyed by order; a copy is in %s", lines, file);
  }

  private static void writeLine(byte[] key, byte[] value, OutputStream out) throws IOException {
    out.write(key);
    out.write('\t');
    out.write(value);
    out.write('\n');
  }

  /** Sends all lines while killing and restarting a leader. Returns the killed broker's id. */
  private int sendWithCrash(Workload workload, LocalCluster cluster, Admin admin, String topic)
      throws IOException, InterruptedException {
    // Find the leader first. On a slow machine the lookup could outlast the sending.
    var partition = Calls.await(admin.describeTopic(topic), TIMEOUT).partitions().get(0);
    int leader =
        partition.leader() != 0 ? partition.leader() : partition.replicas().get(0).broker();

    Outcomes outcomes = workload.outcomes();
    workload.start(ORDERS, lines / SEND_SECONDS, lines, Workload.AckListener.NONE);
    awaitAcks(workload, KILL_AT_PERCENT, TIMEOUT);
    cluster.broker(leader).kill();
    long ackedBefore = outcomes.done();
    print("kill -9 of broker %d, the leader of %s-0, after %,d acks", leader, topic, ackedBefore);
    awaitAcks(workload, RESTART_AT_PERCENT, MAX_OUTAGE);
    print("%,d more acks without broker %d; restarting it", outcomes.done() - ackedBefore, leader);
    cluster.start(leader, TIMEOUT, progress());

    awaitAcks(workload, 100, TIMEOUT);
    workload.finish(TIMEOUT, () -> false);
    if (outcomes.done() != lines) {
      throw new CommandException(
          "only %,d of %,d lines were acknowledged: %s",
          outcomes.done(), lines, outcomes.failures());
    }
    print("%,d lines acknowledged", lines);
    return leader;
  }

  private void awaitAcks(Workload workload, int percent, Duration timeout)
      throws InterruptedException {
    long target = (long) lines * percent / 100;
    Waits.until(timeout, () -> workload.outcomes().done() >= target || workload.isDone());
  }

  private void report(String topic, int killed, LoadVerifier.Counts counts) {
    print("%s", counts.verdict());
    if (output().isTable()) {
      output().message("\nThe cluster is still running. Try next:");
      hint("cluster status", "show brokers, leaders and lag");
      hint("consume " + topic + " --count 5 --format key-value", "print a few records");
      hint("topic describe " + topic, "show the topic's settings");
      hint("load --duration 60s", "run a self-verifying workload");
      hint("cluster kill " + killed, "crash a broker meanwhile");
      hint("cluster down", "stop the cluster");
    } else {
      var fields = new LinkedHashMap<String, Object>();
      fields.put("topic", topic);
      fields.put("killedBroker", killed);
      fields.put("lines", lines);
      fields.put("read", counts.read());
      fields.put("verdict", counts.verdict());
      fields.put("seconds", elapsed.seconds());
      output().fields(fields);
    }
    failIf(!counts.isVerified());
  }

  private void hint(String command, String purpose) {
    output()
        .message(
            context.forThisCluster(String.format("  bin/millrace %-48s # %s", command, purpose)));
  }

  private void print(String format, Object... arguments) {
    String text = String.format(Locale.ROOT, format, arguments);
    output().message(String.format(Locale.ROOT, "%6.1f s  %s", elapsed.seconds(), text));
  }
}
