package io.millrace.simulation.cluster;

import io.millrace.broker.io.SimulatedDisk;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.simulation.Feature;
import io.millrace.simulation.RarePath;
import io.millrace.simulation.Scenario;
import io.millrace.simulation.Simulator;
import io.millrace.simulation.platform.EventQueue;
import io.millrace.simulation.platform.Host;
import io.millrace.simulation.platform.SimulatedNetwork;
import io.millrace.simulation.platform.SimulatedProcess;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.Checker;
import io.millrace.tools.fault.torture.Fault;
import io.millrace.tools.fault.torture.History;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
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
  final List<String> topics = new ArrayList<>();

  private final Simulator.Listener listener;
  private final Map<RarePath, Integer> reached = new EnumMap<>(RarePath.class);
  private final List<SimulatedProcess> clients = new ArrayList<>();
  private int runningLoops;
  private boolean stopping;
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
        history.report(checker.violations()), events.hash(), reached, network.slowLinkBytes());
  }

  private void direct(Client operator) {
    tell(
        "operator",
        "starts %d brokers with %s, and the workloads %s",
        brokers.size(),
        fsync,
        scenario.features());
    brokers.forEach(broker -> broker.format(brokers.stream().map(SimulatedBroker::id).toList()));
    faults.recover(operator);
    List<Workload> workloads = startWorkloads(operator);
    operator.sleep(1000);

    scenario.steps().forEach(step -> faults.perform(step, operator));
    faults.recover(operator);

    tell("operator", "stops the workloads, and reads everything again");
    stopping = true;
    while (runningLoops > 0) {
      operator.sleep(100); // The progress check limits this wait.
    }
    for (Workload workload : workloads) {
      String name = "the final check of " + workload.getClass().getSimpleName();
      progress.made(name);
      workload.verify(operator);
      progress.forget(name);
    }
    ended = true;
  }

  private List<Workload> startWorkloads(Client operator) {
    List<Workload> workloads = new ArrayList<>(List.of(new RecordWorkload(this, operator)));
    for (Feature feature : scenario.features()) {
      workloads.add(
          switch (feature) {
            case RETENTION -> new RetentionWorkload(this, operator);
            case COMPACTION -> new CompactionWorkload(this, operator);
            case GROUPS, GROWTH -> new GroupWorkload(this, operator, feature == Feature.GROWTH);
            case QUEUES -> new QueueWorkload(this, operator);
            case TRANSACTIONS -> new TransactionWorkload(this, operator);
            case BACKUP -> new CutWorkload(this, operator);
          });
    }
    if (scenario.hasFault(Fault.SLOW_LINK)) {
      workloads.add(new BulkWorkload(this, operator));
    }
    return workloads;
  }

  private void supervise(Client self) {
    while (!ended && checker.violations().isEmpty()) {
      self.sleep(250);
      progress.check();
      brokers.forEach(this::checkQueuedBytes);
    }
    checker.violations().forEach(violation -> tell("checker", "%s", violation));
    brokers.forEach(SimulatedBroker::kill);
    clients.forEach(SimulatedProcess::kill);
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
  void repeat(String name, int maxPauseMillis, Consumer<Client> action) {
    runningLoops++;
    startClient(
        name,
        client -> {
          while (!stopping) {
            progress.made(name);
            action.accept(client);
            client.sleep(random.nextInt(maxPauseMillis));
          }
          progress.forget(name);
          runningLoops--;
        });
  }

  private void startClient(String name, Consumer<Client> main) {
    var process =
        new SimulatedProcess(
            network,
            new Host(CLIENT_HOST, new SimulatedDisk(0)),
            failure -> reportBug(name, failure));
    clients.add(process);
    process.start(() -> main.accept(new Client(this, name, process)));
  }

  int rarePathsTaken() {
    return reached.values().stream().mapToInt(Integer::intValue).sum();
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

  void logged(int broker, String message, Throwable thrown) {
    List<RarePath> paths =
        Stream.of(RarePath.values()).filter(path -> path.isReportedBy(message)).toList();
    paths.forEach(path -> reached.merge(path, 1, Integer::sum));
    String text = thrown == null ? message : message + ": " + thrown;
    listener.tell(
        history.seconds(),
        "broker " + broker,
        text,
        paths.isEmpty() || paths.contains(RarePath.COMPACTION));
    boolean isBug =
        thrown instanceof AssertionError
            || (thrown instanceof RuntimeException && BUG.matcher(message).find());
    if (isBug) {
      reportBug("broker " + broker, thrown);
    }
  }

  void reportBug(String source, Throwable failure) {
    var trace = new StringWriter();
    failure.printStackTrace(new PrintWriter(trace));
    tellDetail(source, trace.toString());
    if (!checker.violations().isEmpty()) {
      return; // It is probably a consequence.
    }
    checker.report(
        Violation.INTERNAL_ERROR,
        source
            + ": "
            + trace
                .toString()
                .lines()
                .limit(3)
                .map(String::strip)
                .collect(Collectors.joining(" ")));
  }
}
