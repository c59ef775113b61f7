package io.millrace.tools.fault.torture;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.Checker;
import io.millrace.tools.fault.torture.cluster.ClientProxy;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.Login;
import io.millrace.tools.fault.torture.cluster.Setup;
import io.millrace.tools.fault.torture.cluster.Step;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.report.History;
import io.millrace.tools.fault.torture.report.Report;
import io.millrace.tools.fault.torture.workload.BulkWorkload;
import io.millrace.tools.fault.torture.workload.CompactionWorkload;
import io.millrace.tools.fault.torture.workload.FencingWorkload;
import io.millrace.tools.fault.torture.workload.GreedyWorkload;
import io.millrace.tools.fault.torture.workload.GroupWorkload;
import io.millrace.tools.fault.torture.workload.GrowthWorkload;
import io.millrace.tools.fault.torture.workload.KafkaWorkload;
import io.millrace.tools.fault.torture.workload.OffsetWorkload;
import io.millrace.tools.fault.torture.workload.QueueWorkload;
import io.millrace.tools.fault.torture.workload.RecordWorkload;
import io.millrace.tools.fault.torture.workload.RequestShape;
import io.millrace.tools.fault.torture.workload.RetentionWorkload;
import io.millrace.tools.fault.torture.workload.TopicWorkload;
import io.millrace.tools.fault.torture.workload.TortureWorkload;
import io.millrace.tools.fault.torture.workload.TransactionWorkload;
import io.millrace.tools.local.ClusterProbe;
import io.millrace.tools.partition.ReplicaVerifier;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.GroupProtocol;

/** One run of all workloads under a fault schedule. It ends early at the first violation. */
public final class Torture {

  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

  /**
   * After this much of a recovery, only the main topic's producers and readers keep running. On a
   * slow machine, new topics and retention would otherwise outpace every health check.
   */
  private static final Duration CHURN_LIMIT = Duration.ofSeconds(15);

  /** How a broker logs an exception from a request handler. Faults cause other errors too. */
  private static final String UNEXPECTED_EXCEPTION = "failed (repetitions are not logged)";

  /** Created and finished in this order. The first one owns the main topic. */
  private static final List<TortureWorkload.Factory> WORKLOADS =
      List.of(
          RecordWorkload::new,
          GroupWorkload::new,
          OffsetWorkload::new,
          FencingWorkload::new,
          TopicWorkload::new,
          CompactionWorkload::new,
          RetentionWorkload::new,
          GrowthWorkload::new,
          BulkWorkload::new);

  private final TestCluster cluster;
  private final Setup setup;
  private final double rate;
  private final Random seeds;
  private final ClientProxy proxy = new ClientProxy();
  private final History history = new History();
  private final Checker checker = new Checker();
  private final List<MillraceClient> clients = new CopyOnWriteArrayList<>();
  private final List<TortureWorkload> workloads = new ArrayList<>();
  private final List<Future<Void>> threads = new ArrayList<>();
  private final CountDownLatch stopped = new CountDownLatch(1);
  private final MillraceClient client;
  private final Nemesis nemesis;

  /** Whether a broker has lost data that may not have been repaired yet. */
  private boolean repairPending;

  /** Times the current recovery. Null between recoveries. */
  private volatile Stopwatch recovery;

  private Torture(TestCluster cluster, Setup setup, double rate) {
    this.cluster = cluster;
    this.setup = setup;
    this.rate = rate;
    this.seeds = new Random(setup.seed());
    this.client = connect(cluster.addresses(), cluster.adminOrNull());
    this.nemesis = new Nemesis(cluster, proxy, setup, client.admin(), history);
  }

  /**
   * Tests a new, running cluster of at least three brokers. An exception during the run is reported
   * as a violation, so that the history is kept.
   *
   * @param rate records per second for the main topic
   */
  public static Report run(TestCluster cluster, Iterator<Step> schedule, Setup setup, double rate)
      throws InterruptedException {
    var torture = new Torture(cluster, setup, rate);
    try {
      torture.startWorkloads();
      torture.apply(schedule);
    } catch (CommandException | MillraceException e) {
      torture.checker.report(Violation.UNAVAILABLE, e.getMessage());
    } catch (IOException | RuntimeException e) {
      torture.reportUnexpected(e);
    } finally {
      torture.close();
    }
    return torture.history.report(torture.checker.violations());
  }

  private MillraceClient connect(List<String> addresses, Login loginOrNull) {
    var config = ClientConfig.builder(addresses).requestTimeout(REQUEST_TIMEOUT);
    if (loginOrNull != null) {
      loginOrNull.configure(config);
    }
    MillraceClient connected = MillraceClient.connect(config.build());
    clients.add(connected);
    return connected;
  }

  private void startWorkloads() throws IOException, InterruptedException {
    List<String> addresses = throughProxy(cluster.addresses());
    List<String> kafka = throughProxy(cluster.kafkaAddresses());
    List<TortureWorkload.Factory> factories = new ArrayList<>(WORKLOADS);
    Login login = cluster.adminOrNull();
    var kafkaOrNull = kafka.isEmpty() ? null : KafkaWorkload.connection(kafka, login);
    factories.add(
        context -> new QueueWorkload(context, () -> connect(addresses, login), kafkaOrNull));
    if (kafkaOrNull != null) {
      factories.add(context -> new KafkaWorkload(context, kafkaOrNull, GroupProtocol.CLASSIC));
      factories.add(context -> new KafkaWorkload(context, kafkaOrNull, GroupProtocol.CONSUMER));
    }
    if (setup.transactions()) {
      GroupProtocol protocol =
          setup.seed() % 2 == 0 ? GroupProtocol.CLASSIC : GroupProtocol.CONSUMER;
      factories.add(context -> new TransactionWorkload(context, kafkaOrNull, protocol));
    }
    for (TortureWorkload.Factory factory : factories) {
      workloads.add(factory.create(newContext(addresses)));
    }
    // Setup is much faster on a cluster that is not busy yet.
    workloads.forEach(this::start);
    recover();
    if (setup.greedy()) {
      // It may fill the limits that all clients share, so it starts last and cleans up first.
      var context = newContext(cluster.addresses());
      var greedy = new GreedyWorkload(context, cluster, user -> connect(cluster.addresses(), user));
      workloads.add(0, greedy);
      start(greedy);
    }
  }

  private List<String> throughProxy(List<String> addresses) throws IOException {
    var proxied = new ArrayList<String>();
    for (String address : addresses) {
      proxied.add(proxy.serve(proxied.size() + 1, address));
    }
    return proxied;
  }

  private TortureWorkload.Context newContext(List<String> addresses) {
    MillraceClient own = connect(addresses, cluster.adminOrNull());
    var random = new Random(seeds.nextLong());
    return new TortureWorkload.Context(
        own, history, checker, random, addresses.size(), rate, setup.fsync());
  }

  private void start(TortureWorkload workload) {
    for (int i = 0; i < workload.threads(); i++) {
      threads.add(Threads.start("millrace-torture", () -> repeat(workload)));
    }
  }

  private Void repeat(TortureWorkload workload) throws InterruptedException {
    Duration pause = Duration.ZERO;
    while (!stopped.await(pause.toMillis(), TimeUnit.MILLISECONDS)) {
      Stopwatch current = recovery;
      boolean suspended = current != null && current.hasElapsed(CHURN_LIMIT);
      pause = suspended ? Duration.ofMillis(100) : workload.step();
    }
    return null;
  }

  private boolean hasFailed() {
    return !checker.violations().isEmpty() || threads.stream().anyMatch(Future::isDone);
  }

  private void apply(Iterator<Step> schedule) throws IOException, InterruptedException {
    while (!hasFailed() && schedule.hasNext()) {
      apply(schedule.next());
    }
    recover();
    stopped.countDown();
    for (Future<Void> thread : threads) {
      Calls.await(thread, TestCluster.RECOVERY_TIMEOUT);
    }
    for (TortureWorkload workload : workloads) {
      if (checker.violations().isEmpty()) {
        workload.finish();
      }
    }
  }

  private void apply(Step step) throws IOException, InterruptedException {
    if (setup.losesData(step.fault())) {
      // The guarantees cover data loss on a minority, which is one of three replicas.
      // A shrink that timed out could take effect after it was undone, so it needs a healthy
      // cluster.
      if (repairPending || step.fault() == Fault.RESIZE) {
        recover();
      }
      repairPending = true;
    }
    nemesis.inject(step);
    Waits.until(Duration.ofMillis(step.millis()), this::hasFailed);
    requireAlive();
    switch (step.then()) {
      case RECOVER -> recover();
      case HEAL -> nemesis.heal();
      case OVERLAP -> {}
    }
  }

  private void requireAlive() throws IOException {
    for (int broker : nemesis.running()) {
      cluster.requireAlive(broker);
    }
  }

  /** Ends all faults, and waits for full health, new records everywhere and equal replicas. */
  private void recover() throws IOException, InterruptedException {
    nemesis.heal();
    var elapsed = Stopwatch.start();
    recovery = elapsed;
    awaitNewRecords();
    history.completed("recover", "", elapsed.startNanos(), null);
    awaitEqualReplicas();
    recovery = null;
    repairPending = false;
  }

  /** Waits until the cluster is healthy and each partition of the main topic has new records. */
  private void awaitNewRecords() throws IOException, InterruptedException {
    var idle = new HashMap<TopicPartition, Long>();
    RecordWorkload.PARTITIONS.forEach(
        partition -> idle.put(partition, checker.highWatermark(partition)));
    awaitHealthy(
        "the last fault",
        () -> {
          idle.entrySet().removeIf(end -> checker.highWatermark(end.getKey()) > end.getValue());
          return idle.keySet().stream().map(partition -> partition + ": no new records").toList();
        });
  }

  /**
   * Has every replica read its whole log, and waits for the repair of what that uncovers.
   *
   * <p>A broker notices a flipped bit only when it reads the entry, so the time for that repair
   * starts with the failed comparison. Counted from the fault, it would include the comparison of
   * all other topics. That grows with the logs, so a long run would fail on a correct cluster:
   *
   * <pre>
   *  0 s   the broker with the flipped bit has restarted
   * 90 s   the comparison reaches the last topic, and the broker reads the corrupt entry
   * 91 s   the broker has replaced the entry with a peer's copy
   * </pre>
   */
  private void awaitEqualReplicas() throws IOException, InterruptedException {
    long startNanos = System.nanoTime();
    var failed = new ArrayList<String>();
    for (String topic : history.retry("list-topics", "", client.admin()::listTopics)) {
      boolean mayBeDeleted =
          topic.startsWith(TopicWorkload.PREFIX) || topic.startsWith(RequestShape.PREFIX);
      if (!mayBeDeleted && !compareReplicas(topic).isEmpty()) {
        failed.add(topic);
        awaitHealthy("a failed comparison of " + topic, () -> compareReplicas(topic));
      }
    }
    history.completed("compare-replicas", "repeated for " + failed, startNanos, null);
  }

  private interface Check {
    List<String> problems() throws InterruptedException;
  }

  /**
   * Waits until the cluster is healthy and also passes a check.
   *
   * @param event what has just happened, for the error message
   * @throws CommandException if that takes longer than {@link TestCluster#RECOVERY_TIMEOUT}
   */
  private void awaitHealthy(String event, Check check) throws IOException, InterruptedException {
    var elapsed = Stopwatch.start();
    var problems = new ArrayList<String>();
    boolean healthy =
        Waits.until(
            TestCluster.RECOVERY_TIMEOUT,
            200,
            () -> {
              requireAlive();
              problems.clear();
              problems.addAll(
                  ClusterProbe.awaitHealthy(client, cluster.addresses(), REQUEST_TIMEOUT));
              if (problems.isEmpty()) {
                problems.addAll(check.problems());
              }
              return problems.isEmpty() || hasFailed();
            });
    if (!healthy) {
      throw new CommandException("not healthy %s after %s: %s", elapsed, event, problems);
    }
  }

  /** Reports replicas that differ as a violation, and returns what prevented a comparison. */
  private List<String> compareReplicas(String topic) throws InterruptedException {
    var problems = new ArrayList<String>();
    try {
      var verifier = new ReplicaVerifier(client.admin(), topic, REQUEST_TIMEOUT, problems::add);
      for (var partition :
          Calls.await(client.admin().describeTopic(topic), TestCluster.RECOVERY_TIMEOUT)
              .partitions()) {
        ReplicaVerifier.Verdict verdict = verifier.verify(partition);
        String problem = topic + "-" + partition.partition() + ": " + verdict.problem();
        if (verdict.hasDiverged()) {
          checker.report(Violation.DIVERGED, problem);
        } else if (!verdict.isEqual()) {
          problems.add(problem);
        }
      }
    } catch (MillraceException e) {
      problems.add(e.getMessage());
    }
    return problems;
  }

  private void reportUnexpected(Exception e) {
    var trace = new StringWriter();
    e.printStackTrace(new PrintWriter(trace));
    checker.report(Violation.UNAVAILABLE, "unexpected " + trace);
  }

  private void close() {
    stopped.countDown();
    for (TortureWorkload workload : workloads) {
      try {
        workload.close();
      } catch (RuntimeException e) {
        reportUnexpected(e);
      }
    }
    clients.forEach(each -> each.close(Duration.ZERO));
    try (proxy) {
      for (String line : cluster.loggedErrors()) {
        checker.check(!line.contains(UNEXPECTED_EXCEPTION), Violation.INTERNAL_ERROR, "%s", line);
      }
    } catch (IOException e) {
      reportUnexpected(e);
    }
  }
}
