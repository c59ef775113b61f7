package io.millrace.tools.bench;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Future;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace bench partitions}. */
@Command(
    name = "partitions",
    description = {
      "Measure the creation time, idle cost and failover time of many partitions.",
      "Uses the local cluster, which should have no other traffic. Linux only."
    })
final class PartitionsBench extends Subcommand {
  private static final int REPLICAS = 3;
  private static final int MAX_PARTITIONS = 10_000;
  private static final int MAX_PARTITIONS_PER_TOPIC = 1_000;
  private static final byte[] VALUE = new byte[100];
  private static final int NO_BROKER = 0;
  private static final Duration GRACE = Duration.ofSeconds(120);

  /** Each poll fetches the metadata of all partitions, which loads the machine being measured. */
  private static final long POLL_MILLIS = 150;

  @Option(
      names = "--partitions",
      paramLabel = "N",
      description = "Number of partitions, with three replicas each. Default: ${DEFAULT-VALUE}")
  private int partitions = 300;

  @Option(
      names = "--settle",
      paramLabel = "TIME",
      defaultValue = "20s",
      description = "Time to wait before measuring the idle cost. Default: ${DEFAULT-VALUE}")
  private Duration settle;

  @Option(
      names = "--idle",
      paramLabel = "TIME",
      defaultValue = "60s",
      description = "Length of the idle measurement. Default: ${DEFAULT-VALUE}")
  private Duration idle;

  @Option(names = "--kill", description = "Also kill and restart the broker with the most leaders.")
  private boolean kill;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      defaultValue = "120s",
      description = "Time limit for each phase. Default: ${DEFAULT-VALUE}")
  private Duration limit;

  private final List<String> topics = new ArrayList<>();
  private final Map<String, Object> fields = new LinkedHashMap<>();
  private LocalCluster cluster;
  private volatile boolean stopped;

  @Override
  protected void run() throws IOException, InterruptedException {
    Quantities.requireInRange("--partitions", partitions, 1, MAX_PARTITIONS);
    Quantities.requireAtLeast("--idle", idle, Duration.ofSeconds(1));
    Quantities.requireAtLeast("--timeout", limit, Duration.ofSeconds(1));
    cluster = LocalCluster.open(context.localHome());
    cluster.requireAllRunning(REPLICAS);
    if (!Files.isReadable(Path.of("/proc/self/stat"))) {
      throw new CommandException("bench partitions requires Linux's /proc file system");
    }
    cluster.awaitInSync(limit);
    context.onSignal(() -> stopped = true, GRACE);
    fields.put("bench", "partitions");
    fields.put("partitions", partitions);
    fields.put("replicas", REPLICAS);
    // The producer has its own client, so that it still has the old leaders cached after the kill.
    try (var control = cluster.connect(limit);
        var client =
            MillraceClient.connect(cluster.clientConfig(cluster.file().addresses()).build());
        var producer = client.producer()) {
      measureCreation(control.admin(), producer);
      measureIdle();
      if (kill) {
        measureFailover(control.admin(), producer);
      }
    } finally {
      output().fields(fields);
      deleteTopics();
    }
  }

  private void measureCreation(Admin admin, Producer<byte[], byte[]> producer)
      throws InterruptedException {
    String prefix = "bench-partitions-" + UUID.randomUUID().toString().substring(0, 8) + "-";
    var elapsed = Stopwatch.start();
    for (int remaining = partitions; remaining > 0; remaining -= MAX_PARTITIONS_PER_TOPIC) {
      String name = prefix + (topics.size() + 1);
      topics.add(name);
      var spec = TopicSpec.of(name, Math.min(remaining, MAX_PARTITIONS_PER_TOPIC), REPLICAS);
      // IN_PROGRESS means that the topic exists, but some partitions have no leader yet.
      awaitAllowing(ErrorCode.IN_PROGRESS, admin.createTopic(spec));
    }
    fields.put("createReturnedMillis", Distribution.millis(elapsed.nanos()));
    Set<TopicPartition> all = leaders(admin).keySet();
    fields.put("allLedMillis", awaitLeaders(admin, all, NO_BROKER, elapsed).max());
    fields.put("ackedOnEachMillis", sendToEach(producer, all, elapsed));
  }

  private void measureIdle() throws IOException, InterruptedException {
    progress().step("measuring the idle cost takes " + Formats.duration(settle.plus(idle)));
    Waits.until(settle, this::failIfStopped);
    Map<Integer, ProcessSample> before = sampleProcesses();
    Waits.until(idle, this::failIfStopped);
    Map<Integer, ProcessSample> after = sampleProcesses();

    var usages = new ArrayList<Map<String, Object>>();
    for (int id : cluster.file().ids()) {
      var usage = new LinkedHashMap<String, Object>(Map.of("broker", id));
      usage.putAll(after.get(id).usageSince(before.get(id)));
      usages.add(usage);
    }
    fields.put("idle", Rows.from(usages));
  }

  private Map<Integer, ProcessSample> sampleProcesses() throws IOException {
    var samples = new HashMap<Integer, ProcessSample>();
    for (int id : cluster.file().ids()) {
      Path process = Path.of("/proc/" + cluster.broker(id).pid());
      samples.put(id, ProcessSample.take(process, System.nanoTime()));
    }
    return samples;
  }

  private void measureFailover(Admin admin, Producer<byte[], byte[]> producer)
      throws IOException, InterruptedException {
    Map<TopicPartition, Integer> leaders = leaders(admin);
    int victim =
        Collections.max(
            cluster.file().ids(),
            Comparator.comparingInt(id -> Collections.frequency(leaders.values(), id)));
    var affected = leaders.keySet().stream().filter(p -> leaders.get(p) == victim).toList();
    int metadataLeader = Calls.await(admin.describeCluster(), limit).metadataLeader();
    fields.put("killedBroker", victim);
    fields.put("killedMetadataLeader", metadataLeader == victim);
    fields.put("affectedPartitions", affected.size());
    Stopwatch sinceRestart;
    try (var survivors =
        ConnectOptions.connect(
            cluster.clientConfig(cluster.file().without(victim).addresses()),
            ConnectOptions.CLIENT_ID,
            limit)) {
      survivors.awaitConnected(limit);
      var sinceKill = Stopwatch.start();
      cluster.broker(victim).kill();
      Distribution elections = awaitLeaders(survivors.admin(), affected, victim, sinceKill);
      fields.put("failoverMinMillis", elections.min());
      fields.put("failoverMedianMillis", elections.median());
      fields.put("failoverP90Millis", elections.p90());
      fields.put("failoverMaxMillis", elections.max());
      fields.put("ackedOnEachAfterKillMillis", sendToEach(producer, leaders.keySet(), sinceKill));
    } finally {
      sinceRestart = Stopwatch.start();
      cluster.ensureRunning(victim, GRACE, progress());
    }
    cluster.awaitInSync(limit);
    fields.put("inSyncAfterStartMillis", Distribution.millis(sinceRestart.nanos()));
  }

  private Map<TopicPartition, Integer> leaders(Admin admin) throws InterruptedException {
    var leaders = new HashMap<TopicPartition, Integer>();
    for (String topic : topics) {
      for (var partition : Calls.await(admin.describeTopic(topic), limit).partitions()) {
        leaders.put(new TopicPartition(topic, partition.partition()), partition.leader());
      }
    }
    return leaders;
  }

  /** Returns the elapsed milliseconds until each partition was first seen with a live leader. */
  private Distribution awaitLeaders(
      Admin admin, Collection<TopicPartition> waiting, int deadBroker, Stopwatch elapsed)
      throws InterruptedException {
    var times = new HashMap<TopicPartition, Double>();
    Waits.Condition<RuntimeException> allElected =
        () -> {
          Map<TopicPartition, Integer> leaders = leaders(admin);
          waiting.stream()
              .filter(p -> leaders.get(p) != NO_BROKER && leaders.get(p) != deadBroker)
              .forEach(p -> times.putIfAbsent(p, Distribution.millis(elapsed.nanos())));
          return times.size() == waiting.size() || failIfStopped();
        };
    if (!Waits.until(limit, POLL_MILLIS, allElected)) {
      throw new CommandException(
          "%d partitions have no leader after %s", waiting.size() - times.size(), elapsed);
    }
    return Distribution.of(times.values());
  }

  /** Sends one record to each partition. Returns the elapsed milliseconds at the last ack. */
  private double sendToEach(
      Producer<byte[], byte[]> producer, Set<TopicPartition> targets, Stopwatch elapsed)
      throws InterruptedException {
    var acks = new ArrayList<Future<RecordMetadata>>();
    for (TopicPartition target : targets) {
      ProducerRecord<byte[], byte[]> record = ProducerRecord.of(target.topic(), VALUE);
      acks.add(producer.send(record.withPartition(target.partition())));
    }
    for (Future<RecordMetadata> ack : acks) {
      Calls.await(ack, limit);
    }
    return Distribution.millis(elapsed.nanos());
  }

  /** Never returns true, so that it can serve as the condition of a full-length wait. */
  private boolean failIfStopped() {
    if (stopped) {
      throw new SignalException("before the benchmark finished");
    }
    return false;
  }

  private void deleteTopics() throws IOException, InterruptedException {
    try (MillraceClient client = cluster.connect(limit)) {
      for (String topic : topics) {
        awaitAllowing(ErrorCode.UNKNOWN_TOPIC, client.admin().deleteTopic(topic));
      }
    }
  }

  private void awaitAllowing(ErrorCode allowed, Future<?> call) throws InterruptedException {
    try {
      Calls.await(call, limit);
    } catch (MillraceException e) {
      if (e.code() != allowed) {
        throw e;
      }
    }
  }
}
