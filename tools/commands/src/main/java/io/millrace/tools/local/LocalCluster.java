package io.millrace.tools.local;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.AdminFile;
import io.millrace.broker.Extensions;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.datadir.DirectoryLock;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.Formats;
import io.millrace.inspect.ProcessState;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Ownership;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of broker processes on this machine, with its files in a {@link ClusterHome}.
 *
 * <p>Not thread-safe. A file lock keeps concurrent commands from starting a broker twice or
 * overwriting each other's changes.
 */
public final class LocalCluster {
  public static final int DEFAULT_BASE_PORT = 19_801;
  public static final String DEFAULT_HEAP = "512m";

  /**
   * On a small machine, the optimizing compiler would compete with the brokers for minutes. With
   * less inlining it needs less than half the time, and with higher thresholds it stays out of the
   * way while they start. The quick compiler keeps its thresholds, because interpreting is slower
   * still.
   */
  private static final List<String> FRUGAL_COMPILER =
      List.of(
          "-XX:MaxInlineLevel=5",
          "-XX:FreqInlineSize=80",
          "-XX:InlineSmallCode=800",
          "-XX:Tier4InvocationThreshold=30000",
          "-XX:Tier4MinInvocationThreshold=4000",
          "-XX:Tier4CompileThreshold=60000",
          "-XX:Tier4BackEdgeThreshold=120000");

  /**
   * Maps the class-data archive at a fixed address, so that the brokers share its pages instead of
   * each relocating a copy. A random address makes exploits harder, so a secure cluster keeps that.
   */
  private static final List<String> SHARED_CLASSES =
      List.of("-XX:+UnlockDiagnosticVMOptions", "-XX:ArchiveRelocationMode=0");

  static final int DEFAULT_BROKERS = 3;
  static final String DEFAULT_HOST = "127.0.0.1";
  private static final long READY_POLL_MILLIS = 50;
  private static final long MIN_HEAP_BYTES = 64L << 20;

  private final ClusterHome home;
  private final Disk disk;
  private ClusterFile file;
  private Function<Member, String> extraSettings = member -> "";

  /**
   * Settings from the command line. Null selects the stored value, or the default for a new
   * cluster. The broker count, ports, host, security and id cannot be changed once the cluster
   * exists.
   */
  public record Settings(
      Integer brokers,
      Integer basePort,
      String host,
      String heap,
      Boolean allowFaults,
      @Nullable Boolean secure,
      @Nullable String clusterId) {
    public Settings(
        Integer brokers, Integer basePort, String host, String heap, Boolean allowFaults) {
      this(brokers, basePort, host, heap, allowFaults, null, null);
    }

    public Settings {
      if (brokers != null && !Set.of(1, 3, 5).contains(brokers)) {
        throw new UsageException("--brokers must be 1, 3 or 5, but is " + brokers);
      }
      if (host != null && !host.matches("\\S+")) {
        throw new UsageException("--host '%s' is not an address", host);
      }
      if (heap != null
          && (!heap.matches("\\d{1,9}[kKmMgG]?") || Quantities.bytes(heap) < MIN_HEAP_BYTES)) {
        throw new UsageException("--heap must be a size of at least 64m, but is '%s'", heap);
      }
    }
  }

  LocalCluster(ClusterHome home, Disk disk) {
    this.home = home.real();
    this.disk = disk;
    this.file = ClusterFile.read(home.clusterFile());
  }

  /** Opens an existing cluster, or throws {@link CommandException} if there is none. */
  public static LocalCluster open(ClusterHome home) {
    requireNotAFile(home);
    if (!home.hasCluster()) {
      throw new CommandException(home.noClusterMessage());
    }
    return new LocalCluster(home, new LocalDisk());
  }

  /** Opens or creates a cluster and stores the settings. Does not start any broker. */
  public static LocalCluster openOrCreate(ClusterHome home, Settings settings) throws IOException {
    if (!home.hasCluster()) {
      create(home, settings);
    }
    LocalCluster cluster = open(home);
    List<Member> members = cluster.file.brokers();
    requireUnchanged("--brokers", settings.brokers(), members.size());
    requireUnchanged("--base-port", settings.basePort(), members.get(0).port());
    requireUnchanged("--host", settings.host(), members.get(0).host());
    requireUnchanged("--secure", settings.secure(), cluster.file.secure());
    requireUnchanged("--cluster-id", settings.clusterId(), cluster.file.clusterId());
    cluster.update(file -> file.withSettings(settings.heap(), null, settings.allowFaults()));
    return cluster;
  }

  private static void create(ClusterHome home, Settings settings) throws IOException {
    requireNotAFile(home);
    int count = Objects.requireNonNullElse(settings.brokers(), DEFAULT_BROKERS);
    int basePort = Objects.requireNonNullElse(settings.basePort(), DEFAULT_BASE_PORT);
    String host = Objects.requireNonNullElse(settings.host(), DEFAULT_HOST);
    Quantities.requireInRange("--base-port", basePort, 1, ClusterFile.MAX_BROKER_PORT - count + 1);
    var members = new ArrayList<Member>();
    for (int i = 0; i < count; i++) {
      members.add(new Member(i + 1, host, basePort + i, false, false));
      requireFreePorts(home, members.get(i), "choose another --base-port or --host");
    }
    boolean secure = Boolean.TRUE.equals(settings.secure());
    if (!secure && !InetAddress.getByName(host).isLoopbackAddress()) {
      throw new UsageException("--host %s is reachable from other machines; add --secure", host);
    }
    String clusterId =
        Objects.requireNonNullElse(settings.clusterId(), UUID.randomUUID().toString());
    DataDirectory.checkClusterId(clusterId);
    try (FileChannel lock = lock(home)) {
      if (!home.hasCluster()) {
        ClusterFile.of(clusterId, members, DEFAULT_HEAP, secure).write(home.clusterFile());
      }
    }
  }

  public ClusterFile file() {
    return file;
  }

  /** Returns a broker's process, or throws {@link CommandException} if the id is unknown. */
  public BrokerProcess broker(int id) {
    return new BrokerProcess(home, id, file.member(id).address());
  }

  /** Returns the ids of the brokers that are in one of the given states. */
  public List<Integer> brokersIn(ProcessState... states) throws IOException {
    var ids = new ArrayList<Integer>();
    for (int id : file.ids()) {
      if (List.of(states).contains(broker(id).state())) {
        ids.add(id);
      }
    }
    return ids;
  }

  /** Creates a client for the running brokers, or throws {@link CommandException} if none runs. */
  public MillraceClient connect(Duration requestTimeout) throws IOException {
    return connect(ConnectOptions.CLIENT_ID, requestTimeout);
  }

  MillraceClient connect(String clientId, Duration requestTimeout) throws IOException {
    List<String> addresses =
        brokersIn(ProcessState.RUNNING).stream().map(id -> file.member(id).address()).toList();
    if (addresses.isEmpty()) {
      requireNoOtherCluster();
      throw new CommandException("no broker is running; start them with: bin/millrace cluster up");
    }
    return ConnectOptions.connect(clientConfig(addresses), clientId, requestTimeout);
  }

  /** Returns the default client settings, with credentials if the cluster is secure. */
  public ClientConfig.Builder clientConfig(List<String> addresses) {
    return ConnectOptions.config(addresses, home, file);
  }

  void requireNoOtherCluster() {
    new Ownership(home).requireNoOtherCluster(file.addresses());
  }

  /** Throws {@link CommandException} unless the cluster is large enough and all brokers run. */
  public void requireAllRunning(int minBrokers) throws IOException {
    if (file.brokers().size() < minBrokers) {
      throw new CommandException(
          "this command needs %d brokers, but the cluster in %s has %d; use another --home",
          minBrokers, home.directory(), file.brokers().size());
    }
    for (int id : file.ids()) {
      broker(id).requireRunning();
    }
  }

  /**
   * Starts all brokers that are down and waits until they form a cluster.
   *
   * @param javaOptions new JVM options, or null to use the stored ones. They are stored only after
   *     a successful start, so that a typo does not break later starts.
   */
  public void up(@Nullable List<String> javaOptions, Duration timeout, Progress progress)
      throws IOException, InterruptedException {
    for (int id : brokersIn(ProcessState.PAUSED)) {
      broker(id).requireRunning();
    }
    start(file.ids(), javaOptions == null ? file.javaOptions() : javaOptions, timeout, progress);
    update(stored -> stored.withSettings(null, javaOptions, null));
  }

  /** Starts one broker. If a majority is then running, waits until it has joined the others. */
  public void start(int id, Duration timeout, Progress progress)
      throws IOException, InterruptedException {
    if (!broker(id).isDown()) {
      throw new CommandException("broker %d is already running (PID %d)", id, broker(id).pid());
    }
    start(List.of(id), file.javaOptions(), timeout, progress);
  }

  private void start(
      List<Integer> ids, List<String> javaOptions, Duration timeout, Progress progress)
      throws IOException, InterruptedException {
    var elapsed = Stopwatch.start();
    startProcesses(ids, javaOptions, timeout, progress);
    if (brokersIn(ProcessState.RUNNING).size() * 2 > file.brokers().size()) {
      ClusterHealth view =
          ClusterProbe.await(
              this, timeout.minusNanos(elapsed.nanos()), ClusterHealth::startupProblems);
      progress.step(
          view.faults().isEmpty()
              ? "the brokers are connected and have elected a metadata leader (" + elapsed + ")"
              : "network faults are active; remove them with: bin/millrace cluster heal");
    }
  }

  /** Starts brokers and waits only until they are listening. */
  public void startProcesses(
      List<Integer> ids, List<String> javaOptions, Duration timeout, Progress progress)
      throws IOException, InterruptedException {
    var elapsed = Stopwatch.start();
    for (BrokerProcess broker : launch(ids, javaOptions)) {
      int id = broker.id();
      if (!Waits.until(timeout.minusNanos(elapsed.nanos()), READY_POLL_MILLIS, broker::isReady)) {
        throw new CommandException(
            "broker %d is still starting after %s; see %s", id, elapsed, home.logFile(id));
      }
      progress.step("broker %d is listening on %s (%s)", id, file.member(id).address(), elapsed);
    }
  }

  private List<BrokerProcess> launch(List<Integer> ids, List<String> javaOptions)
      throws IOException, InterruptedException {
    var launched = new ArrayList<BrokerProcess>();
    try (FileChannel lock = lockAndReload()) {
      // A free port is not enough. A copy's broker would join the original, with outdated votes.
      requireNoOtherCluster();
      ensureSecret();
      home.relocateClientFiles();
      for (int id : ids) {
        BrokerProcess broker = broker(id);
        if (broker.isDown()) {
          requireFreePorts(home, file.member(id), "stop the program that uses the port");
          prepareDataDirectory(file.member(id));
          // Beside the new configuration, a copied PID file would look like this directory's own.
          Files.write(home.pidFile(id), new byte[0]);
          broker.start(
              broker.javaCommand(file.heap(), withLocalOptions(javaOptions), writeConfig(id)));
          launched.add(broker);
        }
      }
    }
    try {
      requireNoOtherCluster();
    } catch (CommandException startedAtTheSameTime) {
      for (BrokerProcess broker : launched) {
        broker.killIfAlive();
      }
      throw startedAtTheSameTime;
    }
    return launched;
  }

  /** Adds the options for several JVMs on one machine. The user's come last, and so prevail. */
  private List<String> withLocalOptions(List<String> javaOptions) {
    var options = new ArrayList<String>();
    if (Runtime.getRuntime().availableProcessors() < 2 * file.brokers().size()) {
      options.addAll(FRUGAL_COMPILER);
    }
    if (!file.secure()) {
      options.addAll(SHARED_CLASSES);
    }
    options.addAll(javaOptions);
    return options;
  }

  /** Creates a missing secret, unless running brokers still use the old one. */
  void ensureSecret() throws IOException {
    if (!Files.exists(home.secretFile()) && !alive().isEmpty()) {
      throw new CommandException(
          "%s is missing while brokers are running; restore it or restart all brokers",
          home.secretFile());
    }
    ClusterSecretFile.createIfMissing(home.secretFile());
  }

  private void prepareDataDirectory(Member member) throws IOException {
    int id = member.id();
    Path data = home.dataDirectory(id);
    finishWipe(id);
    // Also covers the broker's log. The home itself may be a directory with other uses.
    PrivateFiles.restrict(PrivateFiles.createDirectory(home.brokerDirectory(id)));
    if (!member.formatted()) {
      if (!DataDirectory.isFormatted(disk, data)) {
        List<Integer> voters = member.joins() ? List.of() : file.initialVoters();
        BrokerStorage.format(disk, data, file.clusterId(), id, voters);
      }
      if (file.secure() && !member.joins()) {
        new LocalSecurity(home, file).addAdministrator(new AdminFile(disk, data));
      }
      save(file.with(new Member(id, member.host(), member.port(), true, member.joins())));
    } else if (Files.isDirectory(data)) {
      releaseReserveIfFull(data);
    } else {
      throw new CommandException(
          "data directory %s is missing; restore it or run: bin/millrace cluster wipe %d",
          data, id);
    }
  }

  /**
   * Frees space on a full disk for the files that this class writes. Fails if a broker is using the
   * directory, even one whose PID file was lost.
   */
  private void releaseReserveIfFull(Path data) throws IOException {
    try (DirectoryLock lock = DirectoryLock.acquireWithoutPid(data)) {
      DiskSpace.releaseReserveForStartup(disk, data);
    }
  }

  /** Adds a setting for the brokers that this object starts. It is not saved with the cluster. */
  public void addSetting(String name, Function<Member, String> value) {
    Function<Member, String> earlier = extraSettings;
    extraSettings = member -> earlier.apply(member) + name + "=" + value.apply(member) + "\n";
  }

  /**
   * Stores settings that apply to each broker from its next start. An empty value removes one.
   *
   * @throws UsageException if a broker would not start with them
   */
  void setBrokerSettings(Map<String, String> changes) throws IOException {
    int id = file.ids().get(0);
    Path trial = Files.createTempFile(home.directory(), "settings", ".properties");
    try {
      String generated = generatedConfig(id);
      changes.forEach(
          (key, value) -> {
            if (!key.matches("[\\w.]+") || value.lines().count() > 1) {
              throw new UsageException(
                  "--set needs KEY=VALUE on one line, not '%s=%s'", key, value);
            } else if (key.equals("auth.enabled")) {
              throw new UsageException(
                  "--set cannot change %s; create a cluster with --secure", key);
            } else if (generated.contains("\n" + key + "=")) {
              throw new UsageException("--set cannot change %s, which `cluster up` chooses", key);
            }
          });
      Extensions.readConfig(writeConfig(trial, generated, file.withBrokerSettings(changes)));
    } catch (ConfigException e) {
      throw new UsageException(
          "--set: %s", requireNonNull(e.getMessage()).replace(trial + ": ", ""));
    } finally {
      Files.delete(trial);
    }
    update(stored -> stored.withBrokerSettings(changes));
  }

  /** Undoes the creation of a cluster that has never started, so that it can get other options. */
  void discard() throws IOException {
    if (Files.isDirectory(home.securityDirectory())) {
      try (Stream<Path> files = Files.list(home.securityDirectory())) {
        for (Path certificate : files.toList()) {
          Files.delete(certificate);
        }
      }
    }
    Files.delete(home.clusterFile());
  }

  private Path writeConfig(int id) throws IOException {
    return writeConfig(home.configFile(id), generatedConfig(id), file);
  }

  private static Path writeConfig(Path path, String generated, ClusterFile cluster)
      throws IOException {
    var text = new StringBuilder(generated);
    cluster.settings().forEach((key, value) -> text.append("\n" + key + "=" + value));
    return Files.writeString(path, (text + "\n").replace("\\", "\\\\").replace(" #", " \\#"));
  }

  private String generatedConfig(int id) throws IOException {
    List<String> brokers =
        file.brokers().stream().map(member -> member.id() + "@" + member.address()).toList();
    return String.join(
        "\n",
        "# Generated by bin/millrace cluster. Overwritten at each start.",
        "broker.id=" + id,
        "cluster.instance=" + new Ownership(home).instance(),
        "listen=" + file.member(id).address(),
        "http.listen=" + file.member(id).httpAddress(),
        "kafka.listen=" + file.member(id).kafkaAddress(),
        "data.dir=" + home.dataDirectory(id),
        "cluster.brokers=" + String.join(",", brokers),
        "cluster.secret.file=" + home.secretFile(),
        "faults.allowed=" + file.allowFaults(),
        securitySettings(file.member(id)),
        extraSettings.apply(file.member(id)));
  }

  private String securitySettings(Member member) throws IOException {
    return file.secure() ? new LocalSecurity(home, file).brokerSettings(member) : "";
  }

  /** Starts the broker if it is down, and resumes it if it is paused. */
  public void ensureRunning(int id, Duration timeout, Progress progress)
      throws IOException, InterruptedException {
    if (broker(id).isDown()) {
      start(id, timeout, progress);
    } else {
      broker(id).resume();
    }
  }

  /** Waits until all replicas are healthy and in sync, or throws {@link CommandException}. */
  public void awaitInSync(Duration timeout) throws IOException, InterruptedException {
    ClusterProbe.await(this, timeout, ClusterHealth::problems);
  }

  /** Restarts one broker at a time. The timeout applies to each step. */
  void rollingRestart(Duration timeout, Progress progress)
      throws IOException, InterruptedException {
    if (file.brokers().size() < DEFAULT_BROKERS) {
      throw new CommandException(
          "a rolling restart needs 3 brokers to keep a majority, but there are %d; omit --rolling",
          file.brokers().size());
    }
    requireAllRunning(DEFAULT_BROKERS);
    awaitInSync(timeout);
    for (int id : file.ids()) {
      progress.step("restarting broker %d", id);
      broker(id).stop(timeout);
      startProcesses(List.of(id), file.javaOptions(), timeout, progress);
      awaitInSync(timeout);
      progress.step("all replicas are in sync");
    }
  }

  /** Stops all brokers. Returns the ids of those that missed the timeout and were killed. */
  public List<Integer> down(Duration timeout) throws IOException, InterruptedException {
    for (int id : file.ids()) {
      broker(id).requestStop();
    }
    Waits.until(timeout, () -> alive().isEmpty());
    List<Integer> remaining = alive();
    for (int id : remaining) {
      broker(id).killIfAlive();
    }
    return remaining;
  }

  List<Integer> alive() throws IOException {
    return brokersIn(ProcessState.RUNNING, ProcessState.PAUSED);
  }

  /** Deletes a stopped broker's data. At its next start it joins the cluster as an empty broker. */
  public void wipe(int id) throws IOException {
    try (FileChannel lock = lockAndReload()) {
      Member member = file.member(id);
      checkWipe(id);
      Path data = Files.createDirectories(home.dataDirectory(id));
      releaseReserveIfFull(data);
      // Record the wipe first, so that an empty directory is never formatted as an initial voter.
      save(file.with(new Member(id, member.host(), member.port(), false, true)));
      // The marker lets the next start finish the wipe after a crash.
      disk.createDirectory(wipeMarker(id));
      finishWipe(id);
    }
  }

  void checkWipe(int id) throws IOException {
    if (file.brokers().size() == 1) {
      throw new CommandException(
          "cannot wipe the only broker; to start over, stop it and delete " + home.directory());
    }
    if (!broker(id).isDown()) {
      throw new CommandException(
          "broker %d is running; stop it first with: bin/millrace cluster stop %d", id, id);
    }
  }

  private Path wipeMarker(int id) {
    return home.brokerDirectory(id).resolve("wiping");
  }

  /** Empties the data directory in place, because it may be the root of a mounted volume. */
  private void finishWipe(int id) throws IOException {
    if (disk.exists(wipeMarker(id))) {
      for (Path entry : disk.list(home.dataDirectory(id))) {
        if (!entry.endsWith(DataLayout.LOST_AND_FOUND)) {
          try (Stream<Path> paths = Files.walk(entry)) {
            for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
              Files.delete(path);
            }
          }
        }
      }
      disk.syncDirectory(home.dataDirectory(id));
      disk.delete(wipeMarker(id));
      disk.syncDirectory(home.brokerDirectory(id));
    }
  }

  /** Adds a broker without starting it. A null port selects the one after the highest in use. */
  Member add(Integer port) throws IOException {
    try (FileChannel lock = lockAndReload()) {
      Member last = file.brokers().get(file.brokers().size() - 1);
      int nextPort = file.brokers().stream().mapToInt(Member::port).max().orElseThrow() + 1;
      var member =
          new Member(last.id() + 1, last.host(), port == null ? nextPort : port, false, true);
      Quantities.requireInRange("--port", member.port(), 1, ClusterFile.MAX_BROKER_PORT);
      requireNoOtherCluster();
      requireFreePorts(home, member, "choose another --port");
      save(file.with(member));
      return member;
    }
  }

  /** Removes a stopped broker and returns the directory that its files were moved to. */
  Path remove(int id) throws IOException {
    Path archive =
        Stream.iterate(1, n -> n + 1)
            .map(n -> home.directory().resolve("removed-broker-" + id + "." + n))
            .filter(path -> !Files.exists(path))
            .findFirst()
            .orElseThrow();
    // Move the files first, so that a later broker with this ID never finds them.
    if (Files.exists(home.brokerDirectory(id))) {
      Files.move(home.brokerDirectory(id), archive);
    }
    update(stored -> stored.without(id));
    return archive;
  }

  private void update(UnaryOperator<ClusterFile> change) throws IOException {
    try (FileChannel lock = lockAndReload()) {
      save(change.apply(file));
    }
  }

  /** Skips the write if nothing changed, so that brokers can be started on a full disk. */
  private void save(ClusterFile changed) throws IOException {
    if (!changed.equals(file)) {
      changed.write(home.clusterFile());
      file = changed;
    }
  }

  private FileChannel lockAndReload() throws IOException {
    FileChannel lock = lock(home);
    file = ClusterFile.read(home.clusterFile());
    return lock;
  }

  /** Waits for exclusive access to the home directory. Closing the channel releases the lock. */
  private static FileChannel lock(ClusterHome home) throws IOException {
    Path path = PrivateFiles.createDirectory(home.directory()).resolve("lock");
    FileChannel channel =
        FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    channel.lock();
    return channel;
  }

  private static void requireNotAFile(ClusterHome home) {
    if (Files.isRegularFile(home.directory())) {
      throw new CommandException("%s is a file; --home must be a directory", home.directory());
    }
  }

  private static void requireUnchanged(String option, @Nullable Object requested, Object stored) {
    if (requested != null && !requested.equals(stored)) {
      throw new CommandException(
          "the existing cluster has %s %s, not %s; omit the option or use another --home",
          option, stored, requested);
    }
  }

  private static void requireFreePorts(ClusterHome home, Member member, String remedy) {
    List<Integer> ports = ClusterFile.portsOf(member.port());
    for (int port : ports) {
      try (var socket = new ServerSocket()) {
        socket.setReuseAddress(true);
        socket.bind(new InetSocketAddress(member.host(), port));
      } catch (IOException | IllegalArgumentException e) {
        String owner =
            new Ownership(home)
                .otherCluster(List.of(member.host() + ":" + port))
                .map(". "::concat)
                .orElse("");
        throw new CommandException(
            "broker %d cannot listen on %s:%d (%s); its client, HTTP and Kafka ports are %s; %s",
            member.id(), member.host(), port, e.getMessage(), Formats.list(ports), remedy + owner);
      }
    }
  }
}
