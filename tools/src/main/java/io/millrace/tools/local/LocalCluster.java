package io.millrace.tools.local;

import io.millrace.broker.DataDirectoryException;
import io.millrace.broker.DirectoryLock;
import io.millrace.broker.log.DirectDisk;
import io.millrace.broker.log.Disk;
import io.millrace.broker.log.DiskSpace;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * A cluster of broker processes on this machine.
 *
 * <p>Owns: the files of {@link ClusterHome}. Changes are made under a lock on the home, so that two
 * commands do not start the same broker twice.
 */
public final class LocalCluster {
  public static final int DEFAULT_BROKERS = 3;
  public static final int DEFAULT_BASE_PORT = 19_801;
  static final String DEFAULT_HOST = "127.0.0.1";
  public static final List<String> DEFAULT_ADDRESSES =
      IntStream.range(0, DEFAULT_BROKERS)
          .mapToObj(i -> DEFAULT_HOST + ":" + (DEFAULT_BASE_PORT + i))
          .toList();

  private static final long LEAST_HEAP_BYTES = 64L << 20;

  private final ClusterHome home;
  private final ClusterFile file;

  /** Of a cluster that was made just now: taken back if its first start fails; else null. */
  private final NewHome made;

  LocalCluster(ClusterHome home, ClusterFile file, NewHome made) {
    this.home = home;
    this.file = file;
    this.made = made;
  }

  /** What the user may choose when a cluster is made. Null: not said. */
  public record Plan(
      Integer brokers,
      Integer basePort,
      String host,
      String heap,
      List<String> javaOptions,
      Boolean allowFaults) {
    public static Plan unstated() {
      return new Plan(null, null, null, null, List.of(), null);
    }
  }

  /** Refuses what Java would not take as -Xmx, or a broker can not live in; null is not said. */
  public static void requireHeapSize(String heap) {
    if (heap == null) {
      return;
    }
    if (!heap.matches("\\d{1,9}[kKmMgG]?")) {
      throw new UsageException("--heap '" + heap + "' is not a heap size; write it as 512m or 2g");
    }
    if (Quantities.bytes(heap) < LEAST_HEAP_BYTES) {
      throw new UsageException(
          "--heap " + heap + " is below " + (LEAST_HEAP_BYTES >> 20) + "m, the least for a broker");
    }
  }

  /** Opens the cluster of this home or writes the files of a new one; starts nothing. */
  public static LocalCluster openOrCreate(ClusterHome home, Plan plan) throws IOException {
    return ClusterMaker.openOrCreate(home, plan);
  }

  /** Opens the cluster of this home. */
  public static LocalCluster open(ClusterHome home) {
    if (!home.hasCluster()) {
      throw new CommandException(
          "there is no cluster in "
              + home.directory()
              + (Files.isRegularFile(home.directory()) ? ", which is a file" : "")
              + "; start one with: bin/millrace cluster up, or name another directory with --home");
    }
    try {
      return new LocalCluster(home, ClusterFile.read(home.clusterFile()), null);
    } catch (IOException e) {
      throw new CommandException(home.clusterFile() + " can not be read: " + e.getMessage(), e);
    }
  }

  public static List<String> addresses(ClusterHome home) {
    return open(home).file.addresses();
  }

  public ClusterHome home() {
    return home;
  }

  public ClusterFile file() {
    return file;
  }

  List<BrokerProcess> brokers() {
    return file.brokers().stream().map(member -> new BrokerProcess(home, member)).toList();
  }

  BrokerProcess broker(int brokerId) {
    return new BrokerProcess(home, file.member(brokerId));
  }

  /** Brokers that have a process now, in whatever state. */
  List<Integer> present() throws IOException {
    var present = new ArrayList<Integer>();
    for (BrokerProcess broker : brokers()) {
      if (!broker.isGone()) {
        present.add(broker.member().id());
      }
    }
    return present;
  }

  /** Refuses what needs a broker to ask, at once instead of after a long wait. */
  public void requireRunning() throws IOException {
    for (BrokerProcess broker : brokers()) {
      if (broker.state() == ProcessIdentity.State.RUNNING) {
        return;
      }
    }
    throw new CommandException(
        "no broker of the cluster in "
            + home.directory()
            + " runs; start them with: bin/millrace cluster up");
  }

  /** Refuses what needs all brokers. */
  public void requireWhole() throws IOException {
    for (BrokerProcess broker : brokers()) {
      ProcessIdentity.State state = broker.state();
      if (state != ProcessIdentity.State.RUNNING) {
        boolean paused = state == ProcessIdentity.State.PAUSED;
        int id = broker.member().id();
        throw new CommandException(
            "broker "
                + id
                + (paused ? " is paused" : " does not run")
                + ", and all of the cluster are needed; bring it back with: bin/millrace cluster "
                + (paused ? "resume " : "start ")
                + id);
      }
    }
  }

  /** Starts the brokers that do not run, and waits until they serve and have elected. */
  public void up(Duration limit, Progress progress) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + limit.toNanos();
    List<Integer> absent = new ArrayList<>();
    for (BrokerProcess broker : brokers()) {
      switch (broker.state()) {
        case GONE -> absent.add(broker.member().id());
        case PAUSED ->
            throw new CommandException(
                "broker "
                    + broker.member().id()
                    + " is paused; let it go on with: bin/millrace cluster resume "
                    + broker.member().id());
        case RUNNING -> {}
      }
    }
    try {
      new BrokerStarter(home, file).start(absent, limit, progress);
    } catch (CommandException e) {
      throw made == null ? e : withdrawn(e);
    } catch (IOException | DataDirectoryException e) {
      if (made == null) {
        throw e;
      }
      throw withdrawn(new CommandException(String.valueOf(e.getMessage()), e));
    }
    awaitCluster(file.brokers(), deadline, progress);
  }

  /**
   * A first start has failed: a cluster that never was is in nobody's way. While brokers may yet
   * serve, or hold topics already, it stays.
   */
  private CommandException withdrawn(CommandException failure)
      throws IOException, InterruptedException {
    if (failure instanceof StartFailure late && !late.hasEnded()) {
      return new CommandException(
          late.getMessage()
              + "; the brokers go on starting, see: bin/millrace cluster status; to give them up:"
              + " bin/millrace cluster down, and remove "
              + home.directory(),
          late);
    }
    for (BrokerProcess broker : brokers()) {
      broker.killIfPresent();
    }
    if (!made.takeBack(file.ids())) {
      return new CommandException(
          failure.getMessage() + "; the cluster stays in " + home.directory() + ": it has topics",
          failure);
    }
    String what = failure instanceof StartFailure ended ? ended.what() : failure.getMessage();
    return new CommandException(what + "; nothing of the new cluster was kept", failure);
  }

  /** Starts one broker and waits until it serves and, with a majority running, has joined it. */
  public void start(int brokerId, Duration limit, Progress progress)
      throws IOException, InterruptedException {
    if (!broker(brokerId).isGone()) {
      throw new CommandException(
          "broker " + brokerId + " runs already as process " + broker(brokerId).pid().orElse(0L));
    }
    long deadline = System.nanoTime() + limit.toNanos();
    new BrokerStarter(home, file).start(List.of(brokerId), limit, progress);
    var running = new ArrayList<ClusterFile.Member>();
    for (BrokerProcess broker : brokers()) {
      if (broker.state() == ProcessIdentity.State.RUNNING) {
        running.add(broker.member());
      }
    }
    if (running.size() * 2 > file.brokers().size()) {
      awaitCluster(running, deadline, progress);
    }
  }

  private void awaitCluster(List<ClusterFile.Member> members, long deadlineNanos, Progress progress)
      throws InterruptedException {
    long startNanos = System.nanoTime();
    if (file.allowFaults()) {
      ActiveFaults faults = ActiveFaults.ask(members);
      if (!faults.isEmpty()) {
        progress.step("faults are in force: " + faults.text());
      }
      if (faults.cutsOff()) {
        return; // They are no whole cluster while that lasts.
      }
    }
    new ClusterReadiness(members).await(deadlineNanos);
    progress.step(
        "the brokers reach each other and have a metadata leader ("
            + Formats.millis((System.nanoTime() - startNanos) / 1_000_000)
            + ")");
  }

  /**
   * Stops all brokers cleanly; one that does not stop in time is killed, which loses nothing that
   * was acknowledged.
   *
   * @return the ids of the brokers that had to be killed
   */
  public List<Integer> down(Duration limit, Progress progress)
      throws IOException, InterruptedException {
    var asked = new ArrayList<BrokerProcess>();
    for (BrokerProcess broker : brokers()) {
      if (broker.terminateIfPresent()) {
        asked.add(broker);
      }
    }
    int all = asked.size();
    Waits.until(
        limit,
        () -> {
          for (var each = asked.iterator(); each.hasNext(); ) {
            BrokerProcess broker = each.next();
            if (broker.isGone()) {
              each.remove();
              progress.step("broker " + broker.member().id() + " stopped");
            }
          }
          if (progress.due()) {
            progress.show("stopping: " + (all - asked.size()) + " of " + all);
          }
          return asked.isEmpty();
        });
    progress.clear();
    for (BrokerProcess broker : asked) {
      broker.killIfPresent();
    }
    return asked.stream().map(broker -> broker.member().id()).toList();
  }

  public void kill(int brokerId) throws IOException, InterruptedException {
    broker(brokerId).kill();
  }

  public void pause(int brokerId) throws IOException, InterruptedException {
    broker(brokerId).pause();
  }

  public void resume(int brokerId) throws IOException, InterruptedException {
    broker(brokerId).resume();
  }

  /** Stops one broker cleanly: it hands over what it leads, then ends. */
  public void stop(int brokerId, Duration limit) throws IOException, InterruptedException {
    BrokerProcess broker = broker(brokerId);
    broker.terminate();
    if (!Waits.until(limit, broker::isGone)) {
      throw new CommandException(
          "broker "
              + brokerId
              + " did not stop in "
              + Formats.millis(limit.toMillis())
              + " and goes on stopping; end it at once with: bin/millrace cluster kill "
              + brokerId
              + "; its log: "
              + home.logFile(brokerId));
    }
  }

  /** Undoes kill, pause and stop: a broker that runs is left alone. */
  public void bringBack(int brokerId, Duration limit, Progress progress)
      throws IOException, InterruptedException {
    switch (broker(brokerId).state()) {
      case GONE -> start(brokerId, limit, progress);
      case PAUSED -> resume(brokerId);
      case RUNNING -> {}
    }
  }

  /** The process of a broker, empty when there is none. */
  public Optional<Long> pid(int brokerId) throws IOException {
    return broker(brokerId).pid();
  }

  /**
   * Deletes all that a stopped broker has. Its next start is that of a broker that joins: it founds
   * nothing, votes nowhere, and the others give it everything anew.
   */
  void wipe(int brokerId) throws IOException {
    wipe(brokerId, new DirectDisk());
  }

  void wipe(int brokerId, Disk disk) throws IOException {
    BrokerProcess broker = broker(brokerId);
    if (file.brokers().size() == 1) {
      throw new CommandException(
          "broker "
              + brokerId
              + " is the whole cluster, nobody could give it anything back. To give up the cluster:"
              + " bin/millrace cluster down, then remove "
              + home.directory());
    }
    if (!broker.isGone()) {
      throw new CommandException(
          "broker "
              + brokerId
              + " runs; stop it first with: bin/millrace cluster stop "
              + brokerId);
    }
    if (Files.exists(home.dataDirectory(brokerId))) {
      // Held by a broker that runs, also when its pid file is lost.
      try (DirectoryLock held = DirectoryLock.acquire(home.dataDirectory(brokerId))) {
        // The note below needs room, also where a full disk is the reason for all this.
        DiskSpace.makeRoomToStart(disk, home.dataDirectory(brokerId));
      }
    }
    // First the note: an empty directory must not be taken for a founder's. Then all at once: half
    // a directory must not be taken for the broker that it was.
    file.withWiped(brokerId).write(home.clusterFile());
    Path wiped = home.wipedDirectory(brokerId);
    BrokerFiles.deleteRecursively(wiped);
    if (Files.exists(home.dataDirectory(brokerId))) {
      Files.move(home.dataDirectory(brokerId), wiped);
      BrokerFiles.deleteRecursively(wiped);
    }
  }

  /** Adds a broker to the cluster, on the port after the last one, and starts it. */
  int add(Integer port, Duration limit, Progress progress)
      throws IOException, InterruptedException {
    ClusterFile.Member last = file.brokers().get(file.brokers().size() - 1);
    int highest = file.brokers().stream().mapToInt(ClusterFile.Member::port).max().orElseThrow();
    int chosen = port == null ? highest + 1 : port;
    if (chosen < 1 || chosen > FreePort.HIGHEST) {
      throw new UsageException(
          "--port "
              + chosen
              + " is not in 1 to "
              + FreePort.HIGHEST
              + (port == null ? "; choose one with --port" : ""));
    }
    var member = new ClusterFile.Member(last.id() + 1, last.host(), chosen, false, true);
    FreePort.require(member, "end the program that has it, or choose another one with --port");
    file.with(member).write(home.clusterFile());
    try {
      open(home).start(member.id(), limit, progress);
    } catch (CommandException e) {
      // It may be known to the others already, so it is not taken out again unasked.
      throw new CommandException(
          e.getMessage()
              + "; broker "
              + member.id()
              + " belongs to the cluster now: start it with: bin/millrace cluster start "
              + member.id()
              + ", or take it out with: bin/millrace cluster remove "
              + member.id(),
          e);
    }
    return member.id();
  }

  /**
   * Takes a broker out of the files of the cluster; what it had is kept beside.
   *
   * @return where
   */
  Path forget(int brokerId) throws IOException {
    Path directory = home.brokerDirectory(brokerId);
    int n = 1;
    while (Files.exists(removed(brokerId, n))) {
      n++;
    }
    // First, so that a later broker of this number never finds the old files in its place; killed
    // after that, the same command goes on.
    if (Files.exists(directory)) {
      Files.move(directory, removed(brokerId, n));
    }
    file.without(brokerId).write(home.clusterFile());
    return removed(brokerId, n);
  }

  private Path removed(int brokerId, int n) {
    return home.directory().resolve("removed-broker-" + brokerId + "." + n);
  }
}
