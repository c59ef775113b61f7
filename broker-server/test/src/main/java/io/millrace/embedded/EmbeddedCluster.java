package io.millrace.embedded;

import static java.util.Objects.requireNonNull;

import com.alipay.sofa.jraft.Node;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.auth.AdminFile;
import io.millrace.auth.Users;
import io.millrace.broker.Broker;
import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.NetworkFaults.Flow;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.common.ErrorCode;
import io.millrace.http.HttpListener;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of real brokers inside this JVM, for tests. The brokers listen on free loopback ports.
 *
 * <pre>{@code
 * try (EmbeddedCluster cluster = EmbeddedCluster.builder().brokers(3).start();
 *     MillraceClient client = MillraceClient.connect(cluster.bootstrapServers())) {
 *   client.admin().createTopic(TopicSpec.of("orders", 1, 3)).join();
 *   cluster.kill(cluster.leaderOf("orders", 0));
 *   // The client fails over to the new leader.
 * }
 * }</pre>
 *
 * <p>Broker ids start at 1. A restarted broker keeps its data and its ports. The brokers print only
 * errors, to standard error; set the system property {@code millrace.log.level=info} to see more.
 *
 * <p>Leaders are {@linkplain Builder#stableLeaders stable} by default: they change when a broker is
 * stopped or killed, but not because the machine is busy.
 *
 * <p>This class is not thread-safe.
 *
 * @see EmbeddedMillrace
 */
public final class EmbeddedCluster implements AutoCloseable {

  private static final Pattern BROKER_DIRECTORY = Pattern.compile("broker-([1-9][0-9]{0,5})");
  private static final String HOST = "127.0.0.1";
  private static final long LOW_DISK_BYTES = 16L << 20;
  private static final long HEAP_PER_BROKER = 256L * 1024 * 1024;
  private static final long POLL_MILLIS = 10;

  /**
   * Stands in for the machine's boot id, which has no portable source. No JVM outlives a reboot, so
   * no power loss goes unnoticed. A crash in an earlier JVM is treated as one too.
   */
  private static final String BOOT_ID = UUID.randomUUID().toString();

  /** How long to wait for the brokers. Far longer than they need, also on a busy machine. */
  static final long WAIT_MILLIS = 180_000;

  static final int DEFAULT_ELECTION_TIMEOUT_MILLIS = 600;

  /** Far longer than any stall of a busy machine. */
  private static final int STABLE_FAILURE_DETECTION_MILLIS = 120_000;

  static {
    // The build relocates these keys together with SLF4J, so they affect only the brokers.
    System.setProperty(
        "org.slf4j.simpleLogger.defaultLogLevel",
        System.getProperty("millrace.log.level", "error"));
    System.setProperty("org.slf4j.simpleLogger.log." + Node.class.getPackageName(), "off");
  }

  /** Configures and starts a cluster. */
  public static final class Builder {
    private final Map<String, IntFunction<?>> settings = new TreeMap<>();
    private final Map<String, Integer> topics = new LinkedHashMap<>();
    private int brokers = 3;
    private boolean stableLeaders = true;
    private @Nullable Path directory;
    private @Nullable String adminUser;
    private @Nullable String adminPassword;
    private @Nullable IntFunction<Disk> disks;

    private Builder() {}

    /**
     * Sets the number of brokers: 1, 3 or 5. Default: 3. With one broker, every topic gets one
     * replica, also if the application asks for more.
     */
    public Builder brokers(int brokers) {
      if (brokers != 1 && brokers != 3 && brokers != 5) {
        throw new IllegalArgumentException("brokers must be 1, 3 or 5, but is " + brokers);
      }
      this.brokers = brokers;
      return this;
    }

    /**
     * Sets whether leaders stay in place until their broker stops. Default: true.
     *
     * <p>With stable leaders, the cluster does not balance leaders, and a silent broker counts as
     * alive for two minutes. A busy machine then causes no elections, so the result of {@link
     * EmbeddedCluster#leaderOf} stays true. A stopped or killed broker is still replaced at once.
     *
     * <p>Pass false to get a server's behavior, in which a leader that is {@linkplain
     * EmbeddedCluster#isolate isolated} is replaced after about a second. This option only chooses
     * the defaults of {@code failure.detection.millis} and {@code leader.balancing.enabled}, so
     * {@link #setting} can override either.
     */
    public Builder stableLeaders(boolean stable) {
      stableLeaders = stable;
      return this;
    }

    /** Keeps the data in this directory, where a later cluster can reopen it. */
    public Builder directory(Path directory) {
      this.directory = directory;
      return this;
    }

    /** Serves metrics, health checks and the web console at {@link EmbeddedCluster#httpUrl}. */
    public Builder http() {
      return setting(HttpListener.LISTEN.name(), HOST + ":0");
    }

    /** Sets a key of {@code broker.properties} on every broker. */
    public Builder setting(String key, Object value) {
      return perBrokerSetting(key, id -> value);
    }

    /** Also serves Kafka clients, at {@link EmbeddedCluster#kafkaBootstrapServers}. */
    public Builder kafka() {
      return setting("kafka.listen", HOST + ":0");
    }

    /**
     * Fixes the ports for native clients, one for each broker. Default: any free ports.
     *
     * <p>Two tests with the same ports cannot run at the same time.
     */
    public Builder ports(int... ports) {
      return fixPorts(BrokerConfig.LISTEN.name(), ports);
    }

    /** Like {@link #ports}, for Kafka clients. It implies {@link #kafka}. */
    public Builder kafkaPorts(int... ports) {
      return fixPorts(KafkaSettings.LISTEN.name(), ports);
    }

    private Builder fixPorts(String key, int... ports) {
      int[] byBroker = ports.clone();
      return perBrokerSetting(
          key, id -> HOST + ":" + (id <= byBroker.length ? byBroker[id - 1] : 0));
    }

    /** Creates a topic when the cluster starts, unless its directory already has it. */
    public Builder topic(String name, int partitions) {
      topics.put(name, partitions);
      return this;
    }

    /** Requires logins, and creates the first administrator if the cluster is new. */
    public Builder admin(String user, String password) {
      adminUser = user;
      adminPassword = password;
      return setting(BrokerConfig.AUTH_ENABLED.name(), true);
    }

    /** Sets a key by broker id, each time the broker starts. A null value keeps the default. */
    Builder perBrokerSetting(String key, IntFunction<?> values) {
      settings.put(key, values);
      return this;
    }

    /** Supplies each broker's disk, for fault injection. */
    Builder disks(IntFunction<Disk> disks) {
      this.disks = disks;
      return this;
    }

    /**
     * Starts the brokers and waits until they have formed a cluster.
     *
     * @throws IOException if a data directory or a port cannot be opened
     * @throws IllegalArgumentException if a topic cannot be created
     */
    public EmbeddedCluster start() throws IOException {
      EmbeddedCluster cluster = new EmbeddedCluster(this);
      boolean started = false;
      try {
        cluster.format();
        if (adminUser != null) {
          new AdminFile(cluster.disks.apply(1), cluster.dataDirectory(1))
              .write(adminUser, requireNonNull(adminPassword).toCharArray(), false);
        }
        for (int id : cluster.members) {
          cluster.start(id);
        }
        cluster.awaitMetadataLeader();
        cluster.await("registration of all brokers", cluster::allRegistered);
        if (adminUser != null) {
          cluster.await("the first administrator", cluster::allHaveUsers);
        }
        topics.forEach(cluster::createTopic);
        started = true;
        return cluster;
      } finally {
        if (!started) {
          cluster.close();
        }
      }
    }
  }

  private final int initialBrokers;
  private final boolean stableLeaders;
  private final Map<String, IntFunction<?>> overrides;
  private final IntFunction<Disk> disks;
  private final Path directory;
  private final boolean temporary;

  /** The initial brokers and those added later, whether running or not. */
  private final TreeSet<Integer> members = new TreeSet<>();

  private String clusterId = "embedded-" + UUID.randomUUID();
  private final Map<Integer, Broker> brokers = new TreeMap<>();

  @GuardedBy("this")
  private final List<String> fatalErrors = new ArrayList<>();

  private final Map<Integer, PowerLossDisk> localDisks = new TreeMap<>();
  private final StablePorts ports = new StablePorts();
  private int powerLosses;

  /** Removes a temporary directory if the JVM exits before {@link #close}. */
  private final Thread exitHook;

  private EmbeddedCluster(Builder builder) throws IOException {
    initialBrokers = builder.brokers;
    stableLeaders = builder.stableLeaders;
    overrides = Map.copyOf(builder.settings);
    disks = builder.disks != null ? builder.disks : id -> newDisk();
    temporary = builder.directory == null;
    directory =
        requireNonNull(
            temporary ? Files.createTempDirectory("millrace-embedded") : builder.directory);
    exitHook = new Thread(() -> deleteOnExit(directory.toFile()), "millrace-embedded-exit");
    if (temporary) {
      Runtime.getRuntime().addShutdownHook(exitHook);
    }
  }

  /** The JVM deletes these files after all shutdown hooks, which may still be using the brokers. */
  private static void deleteOnExit(File file) {
    file.deleteOnExit();
    for (File child : Objects.requireNonNullElse(file.listFiles(), new File[0])) {
      deleteOnExit(child);
    }
  }

  /** Returns a builder for three brokers in a temporary directory. */
  public static Builder builder() {
    return new Builder();
  }

  private LocalDisk newDisk() {
    boolean posix = PrivateFiles.hasModes(directory);
    return posix ? new LocalDisk(BOOT_ID) : new WindowsDisk(BOOT_ID, directory);
  }

  private void format() throws IOException {
    Files.createDirectories(directory);
    ClusterSecretFile.createIfMissing(newDisk(), secretFile());
    members.addAll(ids());
    findEarlierBrokers();
    for (int id : ids()) {
      Disk disk = disks.apply(id);
      if (!DataDirectory.isFormatted(disk, dataDirectory(id))) {
        BrokerStorage.format(disk, createDataDirectory(id), clusterId, id, ids());
      }
    }
  }

  /** Adopts the brokers of a directory that an earlier cluster used. */
  private void findEarlierBrokers() throws IOException {
    for (Path child : newDisk().list(directory)) {
      Matcher broker = BROKER_DIRECTORY.matcher(child.getFileName().toString());
      if (broker.matches()) {
        int id = Integer.parseInt(broker.group(1));
        String cluster = DataDirectory.clusterOf(disks.apply(id), dataDirectory(id));
        if (cluster != null) {
          clusterId = cluster;
          members.add(id);
        }
      }
    }
  }

  private void createTopic(String name, int partitions) {
    var request = CreateTopicRequest.newBuilder().setName(name);
    request.getContextBuilder().setDeadlineMillis(WAIT_MILLIS);
    request.getSettingsBuilder().setPartitions(partitions);
    ErrorInfo error =
        broker(1).metadata().createTopic(request.build()).join().getContext().getError();
    if (error.getCode() != 0 && error.getCode() != ErrorCode.TOPIC_EXISTS.number()) {
      throw new IllegalArgumentException("cannot create topic " + name + ": " + error.getText());
    }
    await(
        "topic " + name,
        () -> brokers.values().stream().allMatch(b -> b.metadata().state().topic(name) != null));
  }

  /** Returns the ids of the initial brokers. */
  public List<Integer> ids() {
    return IntStream.rangeClosed(1, initialBrokers).boxed().toList();
  }

  public Path dataDirectory(int id) {
    return directory.resolve("broker-" + id);
  }

  Path secretFile() {
    return directory.resolve("cluster.secret");
  }

  String clusterId() {
    return clusterId;
  }

  /** Adds a new broker, and waits until all running brokers know it. */
  public void join(int id) throws IOException {
    formatToJoin(id);
    start(id);
    await(
        "registration of broker " + id,
        () -> brokers.values().stream().allMatch(b -> b.metadata().state().broker(id) != null));
  }

  /** Deletes a stopped broker's data. After its next start it resyncs from the other brokers. */
  public void wipe(int id) throws IOException {
    if (brokers.containsKey(id)) {
      throw new IllegalStateException("broker " + id + " is running; stop or kill it first");
    }
    deleteTree(dataDirectory(id));
    formatToJoin(id);
  }

  private void formatToJoin(int id) throws IOException {
    BrokerStorage.format(disks.apply(id), createDataDirectory(id), clusterId, id, List.of());
    members.add(id);
  }

  /** RocksDB and the administrator's file need a real directory, even with a simulated disk. */
  private Path createDataDirectory(int id) throws IOException {
    return Files.createDirectories(dataDirectory(id));
  }

  private static void deleteTree(Path directory) throws IOException {
    try (Stream<Path> files = Files.walk(directory)) {
      for (Path path : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.deleteIfExists(path);
      }
    }
  }

  /** Starts a stopped broker. It rejoins the cluster in the background. */
  public void start(int id) throws IOException {
    if (brokers.containsKey(id)) {
      throw new IllegalStateException("broker " + id + " is already running");
    }

    Disk disk = disks.apply(id);
    if (disk instanceof LocalDisk) { // An injected disk simulates its own faults.
      localDisks.put(id, new PowerLossDisk(disk, powerLosses));
      disk = localDisks.get(id);
    }
    Properties settings = new Properties();
    settings.setProperty("broker.id", String.valueOf(id));
    settings.setProperty("listen", HOST + ":0");
    settings.put("data.dir", dataDirectory(id));
    settings.put("cluster.secret.file", secretFile());
    settings.setProperty("append.inflight.bytes", String.valueOf(HEAP_PER_BROKER / 4));
    settings.setProperty(
        "raft.election.timeout.millis", String.valueOf(DEFAULT_ELECTION_TIMEOUT_MILLIS));
    settings.setProperty("disk.low.bytes", String.valueOf(diskLowBytes(disk)));
    settings.setProperty("faults.allowed", "true");
    settings.setProperty("single.replica.fallback", String.valueOf(initialBrokers == 1));
    if (stableLeaders) {
      settings.setProperty(
          "failure.detection.millis", String.valueOf(STABLE_FAILURE_DETECTION_MILLIS));
      settings.setProperty("leader.balancing.enabled", "false");
    }
    overrides.forEach(
        (key, values) -> {
          Object value = values.apply(id);
          if (value != null) {
            settings.setProperty(key, value.toString());
          }
        });
    ports.reuse(id, settings);
    String address = settings.getProperty("advertised", settings.getProperty("listen"));
    if (!address.endsWith(":0")) {
      settings.putIfAbsent("cluster.brokers", id + "@" + address); // The others are introduced.
    }
    BrokerConfig config = BrokerConfig.of(settings, HEAP_PER_BROKER, Extensions.settings());
    brokers.values().forEach(peer -> peer.faults().setStopped(id, false));
    Broker started = Broker.start(config, disk, this::fatal);
    brokers.put(id, started);
    ports.remember(id, started, config);
    for (Broker broker : brokers.values()) {
      if (broker != started) {
        introduce(broker, started);
        introduce(started, broker);
      }
    }
  }

  private static void introduce(Broker broker, Broker other) {
    InetSocketAddress address = other.address();
    broker.updatePeerAddress(other.identity().id(), address.getHostString(), address.getPort());
  }

  private synchronized void fatal(String reason) {
    fatalErrors.add(reason);
  }

  /** Lower than a server's threshold, because a test may run on a small disk. */
  private long diskLowBytes(Disk disk) throws IOException {
    return Math.min(LOW_DISK_BYTES, Math.max(1 << 20, disk.totalBytes(directory) / 10));
  }

  /** Returns the fatal errors that have halted brokers. A test should expect none. */
  public synchronized List<String> fatalErrors() {
    return List.copyOf(fatalErrors);
  }

  Broker broker(int id) {
    Broker broker = brokers.get(id);
    if (broker == null) {
      throw new IllegalStateException("broker " + id + " is not running");
    }
    return broker;
  }

  public boolean isRunning(int id) {
    return brokers.containsKey(id);
  }

  /** Returns the {@code host:port} addresses of the running brokers. */
  public List<String> bootstrap() {
    return brokers.keySet().stream().map(this::addressOf).toList();
  }

  /** Returns {@link #bootstrap} as a comma-separated value for {@code bootstrap.servers}. */
  public String bootstrapServers() {
    return String.join(",", bootstrap());
  }

  /**
   * Returns {@code bootstrap.servers} for Kafka clients.
   *
   * @throws IllegalStateException if the cluster was built without {@link Builder#kafka}
   */
  public String kafkaBootstrapServers() {
    if (!overrides.containsKey("kafka.listen")) {
      throw new IllegalStateException(
          "the Kafka listener is disabled; call kafka() on the builder");
    }
    return String.join(
        ",",
        brokers.values().stream().map(b -> requireNonNull(b.kafkaAddress()).toString()).toList());
  }

  /** Returns the {@code host:port} address of a running broker. */
  public String addressOf(int id) {
    InetSocketAddress address = broker(id).address();
    return address.getHostString() + ":" + address.getPort();
  }

  /**
   * Returns the {@code http://host:port} URL of a running broker.
   *
   * @throws IllegalStateException if the cluster was built without {@link Builder#http}
   */
  public String httpUrl(int id) {
    InetSocketAddress address = broker(id).address(HttpListener.LISTEN);
    if (address == null) {
      throw new IllegalStateException("HTTP is disabled; call http() on the builder");
    }
    String scheme = overrides.containsKey(BrokerConfig.TLS_KEY.name()) ? "https://" : "http://";
    return scheme + HOST + ":" + address.getPort();
  }

  /** Shuts a broker down cleanly, after transferring its leaderships. */
  public void stop(int id) {
    broker(id).close();
    onStopped(id);
  }

  /** Starts a stopped broker on new ports, as if it had moved to another machine. */
  void startAtNewAddress(int id) throws IOException {
    ports.forget(id);
    start(id);
  }

  /** Stops a broker abruptly, like a process crash. Data in the page cache survives. */
  public void kill(int id) {
    broker(id).kill();
    onStopped(id);
  }

  /**
   * Tells the other brokers that a broker has stopped. They cannot rely on its port to refuse them:
   * on macOS, a held port is silent, and stable leaders would then be replaced only after two
   * minutes.
   */
  private void onStopped(int id) {
    brokers.remove(id);
    brokers.values().forEach(peer -> peer.faults().setStopped(id, true));
    ports.reserve(id);
  }

  /**
   * Cuts the power of all running brokers at once. They log disk errors and stop, and their files
   * lose the bytes appended since the last fsync. Call {@link #start} for each broker to recover.
   */
  public void powerLoss() throws IOException {
    List<Integer> running = List.copyOf(brokers.keySet());
    running.forEach(id -> requireNonNull(localDisks.get(id)).cutPower());
    for (int id : running) {
      kill(id);
      requireNonNull(localDisks.get(id)).discardUnsyncedBytes();
    }
    powerLosses++;
  }

  /**
   * Partitions a broker from its peers until {@link #heal}. Clients can still reach it. To see its
   * leaders replaced, build the cluster with {@link Builder#stableLeaders stableLeaders(false)}.
   */
  public void isolate(int id) {
    members.stream().filter(peer -> peer != id).forEach(broker(id).faults()::isolateFrom);
  }

  /** Drops the messages from one broker to another until {@link #heal}. */
  public void blockOneWay(int from, int to) {
    broker(from).faults().set(to, new NetworkFaults.Link(Flow.BLOCKED, Flow.HEALTHY));
  }

  /**
   * Delays the messages between a broker and its peers by the latency plus a random jitter, and
   * drops a percentage of them, until {@link #heal}.
   */
  public void slow(int id, Duration latency, Duration jitter, double lossPercent) {
    Flow flow =
        new Flow(
            false,
            Math.toIntExact(latency.toMillis()),
            Math.toIntExact(jitter.toMillis()),
            lossPercent);
    for (int peer : members) {
      if (peer != id) {
        broker(id).faults().set(peer, new NetworkFaults.Link(flow, flow));
      }
    }
  }

  /** Removes all network faults. */
  public void heal() {
    brokers.values().forEach(broker -> broker.faults().heal());
  }

  /** Returns the id of a partition's leader, or 0 if no running broker is known to lead it. */
  public int leaderOf(String topic, int partition) {
    for (Broker broker : brokers.values()) {
      MetadataResponse response =
          broker.metadata().describe(MetadataRequest.newBuilder().addTopics(topic).build());
      int leader =
          response.getTopicsCount() == 0 || response.getTopics(0).getPartitionsCount() <= partition
              ? 0
              : response.getTopics(0).getPartitions(partition).getLeader();
      if (leader != 0 && brokers.containsKey(leader)) {
        return leader;
      }
    }
    return 0;
  }

  /** Waits until the metadata Raft group has a leader that is in contact with a majority. */
  void awaitMetadataLeader() {
    await(
        "leader of the metadata group",
        () -> brokers.values().stream().anyMatch(Broker::leadsMetadata));
  }

  private boolean allHaveUsers() {
    return brokers.values().stream()
        .noneMatch(b -> Users.of(b.metadata().state()).byName().isEmpty());
  }

  private boolean allRegistered() {
    return brokers.values().stream()
        .allMatch(b -> b.metadata().state().brokers().size() >= initialBrokers);
  }

  /** Polls until the condition holds, and throws {@code IllegalStateException} on timeout. */
  void await(String what, BooleanSupplier condition) {
    await(what, WAIT_MILLIS, condition);
  }

  void await(String what, long maxMillis, BooleanSupplier condition) {
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(maxMillis);
    while (!condition.getAsBoolean()) {
      if (System.nanoTime() - deadline > 0) {
        throw new IllegalStateException("Timed out after " + maxMillis + " ms waiting for " + what);
      }
      try {
        TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new IllegalStateException("interrupted while waiting for " + what, e);
      }
    }
  }

  /** Stops all brokers. Deletes the data unless the builder was given a directory. */
  @Override
  public void close() throws IOException {
    // Leadership transfers are pointless when every broker stops.
    for (Broker broker : new ArrayList<>(brokers.values())) {
      broker.closeWithoutHandOver();
    }
    brokers.clear();
    ports.close();
    if (temporary) {
      deleteTree(directory);
      try {
        Runtime.getRuntime().removeShutdownHook(exitHook);
      } catch (IllegalStateException exiting) {
        // A shutdown hook has closed the cluster.
      }
    }
  }
}
