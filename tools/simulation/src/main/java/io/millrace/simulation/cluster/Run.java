package io.millrace.simulation.cluster;

import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.simulation.Feature;
import io.millrace.simulation.Scenario;
import io.millrace.simulation.Simulator;
import io.millrace.simulation.platform.EventQueue;
import io.millrace.simulation.platform.Host;
import io.millrace.simulation.platform.SimulatedDisk;
import io.millrace.simulation.platform.SimulatedNetwork;
import io.millrace.simulation.platform.SimulatedProcess;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.Checker;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.Step;
import io.millrace.tools.fault.torture.report.History;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.function.ObjIntConsumer;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * One simulation. It starts the brokers and the workloads, works through the fault schedule, and
 * lets the cluster recover. The workloads check safety with every response, and a {@link
 * ProgressCheck} checks that they do not stall. The first violation ends the run.
 */
final class Run {

  /** The host of all clients. */
  static final int CLIENT_HOST = 7;

  /** The largest byte budget that a broker has for one peer, plus room for one request. */
  private static final long MAX_QUEUED_BYTES = (32 + 2) << 20;

  private static final double HURRY_SECONDS = 0.4;

  /** The story leaves out these marks, which a healthy cluster reaches all the time. */
  private static final Set<Mark> ROUTINE =
      EnumSet.of(
          Mark.VOTE,
          Mark.NEW_SEGMENT,
          Mark.COMPACTION,
          Mark.TRANSACTION_MARKER,
          Mark.CUT,
          Mark.JOURNAL_CREATION,
          Mark.JOURNAL_FLUSH,
          Mark.JOURNAL_FREEING,
          Mark.JOURNAL_DELETION);

  /** What brokers log when a task or a request throws an exception that they did not expect. */
  private static final Pattern BUG =
      Pattern.compile("Unexpected exception|task failed|failed \\(repetitions are not logged");

  final Scenario scenario;
  final EventQueue events;
  final RandomGenerator random;
  final SimulatedNetwork network;
  final History history;
  final Checker checker = new Checker();
  final List<SimulatedBroker> brokers = new ArrayList<>();
  final FsyncPolicy fsync;
  final FaultInjector faults;
  final ProgressCheck progress = new ProgressCheck(this);
  final AimedFaults aimedFaults;
  final RaftInvariants invariants = new RaftInvariants(this);
  final LastCopies lastCopies = new LastCopies();
  final List<Topic> topics = new ArrayList<>();
  final Set<Long> producerIds = new HashSet<>();

  /** Every record that was sent, by its id. */
  final List<Write> writes = new ArrayList<>();

  /** When all disks were replaced for a restore. */
  double rebuilt = Write.NEVER;

  private final Simulator.Listener listener;
  private final Map<Mark, Integer> reached = new EnumMap<>(Mark.class);

  private final List<Workload> workloads = new ArrayList<>();
  private final List<Client> clients = new ArrayList<>();
  private int busyClients;
  private boolean clientsStopped = true;
  private double hurryUntil;
  private boolean ended;

  Run(Scenario scenario, Simulator.Listener listener, Path secret) {
    this.scenario = scenario;
    this.listener = listener;
    events = new EventQueue(scenario.seed());
    random = events.random();
    network = new SimulatedNetwork(events);
    history = new History(events::now);
    fsync =
        anyOf(
            List.of(
                FsyncPolicy.FSYNC_ALWAYS,
                FsyncPolicy.FSYNC_ALWAYS,
                FsyncPolicy.FSYNC_INTERVAL,
                FsyncPolicy.FSYNC_OS));
    int count = random.nextInt(5) == 0 ? 5 : 3;
    Properties settings = SimulatedBroker.randomSettings(this, count, secret);
    IntStream.rangeClosed(1, count)
        .forEach(id -> brokers.add(new SimulatedBroker(this, id, settings)));
    faults = new FaultInjector(this);
    aimedFaults = new AimedFaults(this);
  }

  Simulator.Result execute() throws InterruptedException {
    startClient("operator", this::direct);
    startClient("checker", this::supervise);
    try {
      events.run();
    } catch (ExecutionException e) {
      reportBug("the simulation", e.getCause());
    }
    history.faultsEnded();
    return new Simulator.Result(
        history.report(checker.violations()),
        events.hash(),
        reached,
        aimedFaults.finishedStrikes(),
        aimedFaults.blackouts,
        network.slowLinkBytes());
  }

  private void direct(Client operator) {
    tell("operator", "starts %d brokers with %s", brokers.size(), fsync);
    faults.rebuild(operator);
    createWorkloads(operator);
    Optional<BackupWorkload> backups =
        scenario.features().contains(Feature.BACKUP)
            ? Optional.of(new BackupWorkload(this))
            : Optional.empty();
    clientsStopped = false;
    operator.sleep(1000);

    scenario.steps().forEach(step -> faults.perform(step, operator));
    faults.recover(operator);
    verify(operator);
    backups.flatMap(BackupWorkload::kept).ifPresent(backup -> restore(backup, operator));
    ended = true;
  }

  /** The first topic has all features that go together. A second one has some of them. */
  private void createWorkloads(Client operator) {
    List<Feature> features =
        scenario.features().stream().filter(each -> each != Feature.BACKUP).toList();
    addTopic("orders", 3, features, operator);
    if (!features.isEmpty() && random.nextBoolean()) {
      boolean disksLast = !scenario.hasFault(Fault.WIPE) && !scenario.hasFault(Fault.CORRUPT);
      int replicas = disksLast && random.nextBoolean() ? 1 : 3;
      addTopic(
          "events",
          replicas,
          features.stream().filter(each -> random.nextBoolean()).toList(),
          operator);
    }
    if (features.contains(Feature.TRANSACTIONS)) {
      repeat("transactions", 500, new TransactionalProducer(this, "writer")::step);
    }
    if (scenario.hasFault(Fault.SLOW_LINK)) {
      workloads.add(new BulkWorkload(this, operator));
    }
  }

  private void addTopic(String name, int replicas, List<Feature> wanted, Client operator) {
    Set<Feature> features = new TreeSet<>(wanted);
    Set<Feature> notCompacted = EnumSet.of(Feature.QUEUES, Feature.GROWTH);
    if (features.contains(Feature.COMPACTION) && !Collections.disjoint(features, notCompacted)) {
      features.removeAll(random.nextBoolean() ? notCompacted : Set.of(Feature.COMPACTION));
    }
    Topic topic =
        new Topic(this, name, replicas, features)
            .create(operator, random.nextInt(1, features.contains(Feature.GROWTH) ? 3 : 4));
    workloads.add(new ProducerWorkload(this, topic));
    if (topics.size() == 1) {
      workloads.add(new JavaProducerWorkload(this, topic));
    }
    if (topic.has(Feature.GROUPS)) {
      workloads.add(
          random.nextInt(3) == 0
              ? new JavaConsumerWorkload(this, topic)
              : new GroupWorkload(this, topic));
    }
    if (topic.has(Feature.QUEUES)) {
      workloads.add(new QueueWorkload(this, topic, operator));
    }
    workloads.add(new TopicWorkload(this, topic)); // Last, because retention waits for the queue.
  }

  private void verify(Client operator) {
    tell("operator", "stops the workloads, and reads everything again");
    clientsStopped = true;
    // The progress check limits this wait.
    operator.waitUntil(() -> busyClients == 0, Integer.MAX_VALUE);
    topics.forEach(topic -> topic.refresh(operator));
    for (Workload workload : workloads) {
      String name = "the final check of " + workload.getClass().getSimpleName();
      progress.made(name);
      workload.verify(operator);
      progress.forget(name);
    }
  }

  /** Loses the cluster and restores it. The same clients then go on with what they hold. */
  private void restore(Backup backup, Client operator) {
    tell("operator", "replaces all disks, and restores the backup from %.3f s", backup.began());
    rebuilt = history.seconds();
    topics.forEach(topic -> topic.rollBack(backup));
    faults.rebuild(operator);
    backup.restore(operator, this::replicasOf);
    if (random.nextInt(3) == 0) {
      faults.perform(new Step(Fault.POWER_LOSS, random.nextInt(1000), 0, Step.Then.HEAL), operator);
    }
    faults.recover(operator);
    topics.forEach(topic -> topic.refresh(operator));
    workloads.forEach(workload -> workload.rollBack(backup));
    clientsStopped = false;
    operator.sleep(3000);
    verify(operator);
  }

  private void supervise(Client self) {
    while (!ended && checker.violations().isEmpty()) {
      self.sleep(250);
      progress.check();
      brokers.forEach(this::checkQueuedBytes);
    }
    checker.violations().forEach(violation -> tell("checker", "%s", violation));
    brokers.forEach(SimulatedBroker::kill);
    clients.forEach(Client::kill);
    events.finish();
  }

  private void checkQueuedBytes(SimulatedBroker broker) {
    long queued = network.maxQueuedBytes(broker.id());
    checker.check(
        queued <= MAX_QUEUED_BYTES,
        Violation.UNBOUNDED,
        "%s has queued %d bytes on one connection; the limit is %d",
        broker,
        queued,
        MAX_QUEUED_BYTES);
  }

  // For the workloads

  /** Repeats an action of a new client, with random pauses. Each repetition counts as progress. */
  Client repeat(String name, int maxPauseMillis, Consumer<Client> action) {
    return startClient(
        name,
        client -> {
          while (!ended) {
            if (clientsStopped) {
              client.sleep(500);
              continue;
            }
            busyClients++;
            progress.made(name);
            action.accept(client);
            progress.forget(name);
            busyClients--;
            client.pause(maxPauseMillis);
          }
        });
  }

  /** Keeps sending a request to every broker, whether it leads, follows or has been deposed. */
  void askEachBroker(String name, ObjIntConsumer<Client> request) {
    for (SimulatedBroker broker : brokers) {
      repeat(
          name + " at " + broker,
          4000,
          client -> client.tryQuietly(() -> request.accept(client, broker.id())));
    }
  }

  /** Has most clients act now and then quickly again, so that their requests meet a rare moment. */
  void hurryClients() {
    hurryUntil = history.seconds() + HURRY_SECONDS;
    clients.stream().filter(client -> random.nextInt(3) > 0).forEach(Client::wake);
  }

  boolean isHurrying() {
    return history.seconds() < hurryUntil;
  }

  private Client startClient(String name, Consumer<Client> main) {
    Client client = newClient(name);
    client.start(() -> main.accept(client));
    return client;
  }

  Client newClient(String name) {
    var host = new Host(CLIENT_HOST, new SimulatedDisk(0));
    var client =
        new Client(
            this,
            name,
            new SimulatedProcess(network, host, Probe.NONE, failure -> reportBug(name, failure)));
    clients.add(client);
    return client;
  }

  /** A dead-letter topic begins with the name of its topic, and has as many replicas. */
  int replicasOf(String topic) {
    return topics.stream().anyMatch(each -> each.replicas == 1 && topic.startsWith(each.name))
        ? 1
        : 3;
  }

  List<Integer> peersOf(SimulatedBroker broker) {
    return brokers.stream().filter(each -> each != broker).map(SimulatedBroker::id).toList();
  }

  /** Returns the records whose offsets are known, without those that a restore has lost. */
  Stream<Write> storedWrites() {
    return topics.stream()
        .flatMap(topic -> topic.partitions().stream())
        .flatMap(partition -> partition.writes.stream())
        .filter(write -> write.offset >= 0);
  }

  <T> T anyOf(List<T> values) {
    return values.get(random.nextInt(values.size()));
  }

  // The story

  void tell(String source, String format, Object... arguments) {
    listener.tell(history.seconds(), source, String.format(Locale.ROOT, format, arguments), false);
  }

  void tellDetail(String source, String text) {
    listener.tell(history.seconds(), source, text, true);
  }

  void reached(SimulatedBroker broker, Mark mark) {
    if (mark != Mark.JOURNAL_COMMIT) {
      listener.tell(history.seconds(), broker.toString(), Formats.of(mark), ROUTINE.contains(mark));
    }

    aimedFaults.reached(broker, mark, reached.merge(mark, 1, Integer::sum));
  }

  void logged(int host, String message, Throwable thrown) {
    String source = host == CLIENT_HOST ? "Java client" : "broker " + host;
    tellDetail(source, thrown == null ? message : message + ": " + thrown);
    boolean isBug =
        thrown instanceof AssertionError
            || (thrown instanceof RuntimeException && BUG.matcher(message).find());
    if (isBug) {
      reportBug(source, thrown);
    }
  }

  void reportBug(String source, Throwable failure) {
    var trace = new StringWriter();
    failure.printStackTrace(new PrintWriter(trace));
    tellDetail(source, trace.toString());
    if (!checker.violations().isEmpty()) {
      return; // It is probably a consequence.
    }
    List<String> firstLines = trace.toString().lines().limit(3).map(String::strip).toList();
    checker.report(Violation.INTERNAL_ERROR, source + ": " + String.join(" ", firstLines));
  }
}
