package io.millrace.broker.config;

import static io.millrace.broker.config.ConfigKey.integer;
import static io.millrace.broker.config.ConfigKey.size;

import io.millrace.broker.common.Platform;
import io.millrace.protocol.text.TextFiles;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.SortedMap;
import java.util.StringJoiner;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** The validated settings of one broker. Modules declare their own keys. Immutable. */
public final class BrokerConfig {

  public static final int MAX_BROKER_ID = 65_535;

  /**
   * The lowest limit on the size of a frame between brokers. It fits the largest batch and a few
   * MiB of others. The largest has just over 20 MiB, if compaction could not compress a record as
   * well as its producer did.
   */
  private static final int MIN_PEER_FRAME_BYTES = 24 << 20;

  private static final Pattern VARIABLE = Pattern.compile("\\$\\{(\\w+)}");

  /** A line whose value starts with a quote or a tilde, or is followed by a comment. */
  private static final Pattern SHELL_SYNTAX =
      Pattern.compile("(?m)^\\h*[\\w.]+\\h*[=:]\\h*([\"'~]|.*\\h#).*");

  private static final int KIB = 1024;
  private static final int MIB = 1024 * KIB;

  private static final List<ConfigKey<?>> CORE_KEYS = new ArrayList<>();

  /** The prefixes of the modules' keys. They only serve to name a module that is missing. */
  private static final List<String> MODULES =
      List.of("auth", "http", "journal", "kafka", "queue", "transaction");

  public static final ConfigKey<Integer> BROKER_ID =
      define(
          required("broker.id", integer(1, MAX_BROKER_ID)),
          "Unique id of this broker in its cluster, 1 to 65535.");

  public static final ConfigKey<String> BROKER_RACK =
      define(
          withDefault("broker.rack", BrokerConfig::parseRack, ""),
          "The rack or zone of this broker. Replicas are placed so that no rack has a majority of a"
              + " partition, which takes at least three racks. Default: none.");

  public static final ConfigKey<String> CLUSTER_ID =
      define(
          withDefault("cluster.id", text -> text, ""),
          "If set, the data directory must belong to this cluster.");

  public static final ConfigKey<String> CLUSTER_INSTANCE =
      define(
          withDefault("cluster.instance", text -> text, ""),
          "Distinguishes copies of a cluster, which share its id. If set, clients that expect"
              + " another instance are rejected. `cluster up` sets it to the cluster's directory.");

  public static final ConfigKey<HostPort> LISTEN =
      define(
          required("listen", HostPort::parse),
          "The host:port to bind, for clients and brokers. Port 0 picks a free port.");

  public static final ConfigKey<HostPort> ADVERTISED =
      define(
          derived("advertised", HostPort::parse, config -> config.get(LISTEN)),
          "The host:port that clients and other brokers connect to. Default: listen.");

  public static final ConfigKey<@Nullable HostPort> FORWARDED_LISTEN =
      define(
          optional("forwarded.listen", HostPort::parse),
          "A second host:port, for clients behind a port forward such as Docker's. They are told"
              + " to reach each broker at its forwarded.advertised. Default: disabled.");

  public static final ConfigKey<@Nullable HostPort> FORWARDED_ADVERTISED =
      define(
          optional("forwarded.advertised", HostPort::parseConnectable),
          "The host:port that is forwarded to forwarded.listen. Default: with a single broker, the"
              + " address that the client has used; otherwise 127.0.0.1 and the advertised port.");

  public static final ConfigKey<Boolean> AUTH_ENABLED =
      define(
          withDefault("auth.enabled", ConfigKey::parseBoolean, false),
          "Requires a login on all listeners, and enforces ACLs. Default: false.");

  public static final ConfigKey<Boolean> AUTH_ALLOW_ANONYMOUS_REMOTE =
      define(
          withDefault("auth.allow.anonymous.remote", ConfigKey::parseBoolean, false),
          "Lets listeners bind beyond loopback without auth.enabled. Anyone who can reach them"
              + " has full access. Default: false.");

  public static final ConfigKey<Integer> AUTH_MAX_PENDING_CONNECTIONS =
      define(
          derived(
              "auth.max.pending.connections",
              integer(1, 10_000),
              config -> defaultHandshakes(config.maxFileDescriptors)),
          "Maximum native and Kafka connections that have not completed their handshake or login,"
              + " 1 to 10000. Above it, the address with the most loses its oldest. Default: 256,"
              + " but at most 1/8 of the limit on open files.");

  public static final ConfigKey<Path> DATA_DIR =
      define(
          required("data.dir", ConfigKey::parsePath),
          "The data directory, created by `broker format`.");

  public static final ConfigKey<SortedMap<Integer, HostPort>> CLUSTER_BROKERS =
      define(
          withDefault("cluster.brokers", ConfigKey::parseBrokers, Collections.emptySortedMap()),
          "Comma-separated id@host:port of the initial brokers. Required unless the listen port is 0."
              + " `broker format` makes them the voters; later they only serve to find the cluster."
              + " This broker's own entry must equal `advertised`.");

  public static final ConfigKey<@Nullable Path> CLUSTER_SECRET_FILE =
      define(
          optional("cluster.secret.file", ConfigKey::parsePath),
          "File with the secret that brokers use to authenticate each other. It must have"
              + " mode 640 or stricter. Required with more than one broker.");

  public static final ConfigKey<@Nullable Path> PEER_TLS_CERTIFICATE =
      define(
          optional("peer.tls.certificate", ConfigKey::parsePath),
          "PEM certificate chain for the name broker-N. Enables TLS between brokers.");

  public static final ConfigKey<@Nullable Path> PEER_TLS_KEY =
      define(
          optional("peer.tls.key", ConfigKey::parsePath),
          "Unencrypted private key in PEM format, with mode 640 or stricter.");

  public static final ConfigKey<@Nullable Path> PEER_TLS_TRUST =
      define(
          optional("peer.tls.trust", ConfigKey::parsePath),
          "PEM certificates of the authorities that sign broker certificates.");

  public static final ConfigKey<@Nullable Path> TLS_CERTIFICATE =
      define(
          optional("tls.certificate", ConfigKey::parsePath),
          "PEM certificate chain for the advertised hosts. If set, native, Kafka and HTTP clients"
              + " must use TLS. It is reloaded when it changes.");

  public static final ConfigKey<@Nullable Path> TLS_KEY =
      define(
          optional("tls.key", ConfigKey::parsePath),
          "Unencrypted key of tls.certificate in PEM format, with mode 640 or stricter.");

  public static final ConfigKey<@Nullable Path> TLS_TRUST =
      define(
          optional("tls.trust", ConfigKey::parsePath),
          "PEM certificates of the authorities that sign tls.certificate. The console verifies the"
              + " brokers with them. Default: the JVM's trust store.");

  public static final ConfigKey<@Nullable Path> TLS_CLIENT_TRUST =
      define(
          optional("tls.client.trust", ConfigKey::parsePath),
          "PEM certificates of the authorities that sign client certificates. The common name is"
              + " the user name. Default: client certificates are not accepted.");

  public static final ConfigKey<Integer> NETWORK_PEER_THREADS =
      define(
          derived(
              "network.peer.threads",
              integer(1, 64),
              config -> Platform.current().processors() > 4 ? 2 : 1),
          "Event loops for broker connections in each direction, 1 to 64."
              + " Default: 1, or 2 with more than four processors.");

  public static final ConfigKey<Integer> MAX_FRAME_BYTES =
      define(
          withDefault("max.frame.bytes", size(MIB, 256 * MIB), 20 * MIB),
          "Maximum size of a client's request, 1 MiB to 256 MiB. Default: 20 MiB. Unless it is set, a Kafka"
              + " request may have 100 MiB, but at most 1/4 of the heap.");

  public static final ConfigKey<Integer> MAX_CONNECTIONS =
      define(
          derived(
              "max.connections",
              integer(1, 1_000_000),
              config -> defaultConnections(config.maxHeapBytes, config.maxFileDescriptors)),
          "Maximum number of native and Kafka client connections, 1 to 1000000. A user may hold"
              + " half of what the others have left. Administrators may exceed it by 32."
              + " Default: two per MiB of heap and at least 100, but at most half of the limit on"
              + " open files (ulimit -Hn).");

  public static final ConfigKey<Long> NETWORK_REQUEST_BYTES =
      define(
          derived("network.request.bytes", size(MIB), config -> config.heapShare(8, 16 * MIB)),
          "Heap for client requests that wait for their response, without record batches. A user"
              + " may hold half of what the others have left, and is throttled above that. Minimum: 1 MiB."
              + " Default: 1/8 of the heap, at least 16 MiB.");

  public static final ConfigKey<Long> NETWORK_IN_BYTES =
      define(
          derived("network.in.bytes", size(1), BrokerConfig::defaultFrameBudget),
          "Memory for partly received frames, once for clients and once for brokers. Reads"
              + " pause above it. Minimum: max.frame.bytes. Default: 1/8 of the heap, at least"
              + " two frames.");

  public static final ConfigKey<Integer> MAX_PARTITIONS =
      define(
          derived(
              "max.partitions",
              integer(1, 100_000),
              config -> defaultPartitions(config.maxHeapBytes, config.maxFileDescriptors)),
          "Maximum number of partition replicas on this broker, 1 to 100000. Each takes about 170"
              + " KiB of heap. Default: one per 512 KiB of heap, at most 4096, and fewer if the limit"
              + " on open files (ulimit -Hn) does not leave two for each.");

  public static final ConfigKey<Long> GROUP_MEMORY_BYTES =
      define(
          ConfigKey.stateMemory(
              "group.memory.bytes", "the members and assignments of all consumer groups"));

  public static final ConfigKey<Long> OFFSET_MEMORY_BYTES =
      define(
          ConfigKey.stateMemory(
              "offset.memory.bytes", "the committed offsets in this broker's replicas"));

  public static final ConfigKey<Long> OFFSET_RETENTION_MILLIS =
      define(
          withDefault(
              "offset.retention.millis", ConfigKey.longInteger(0, Long.MAX_VALUE), 604_800_000L),
          "Minimum time that a consumer group without members or commits keeps its offsets."
              + " After it, the longest idle groups expire while memory is short. 0 disables"
              + " expiry. Default: 604800000 (7 days).");
  public static final ConfigKey<Long> PRODUCER_MEMORY_BYTES =
      define(
          ConfigKey.stateMemory(
              "producer.memory.bytes",
              "the sequence numbers of producers in this broker's replicas"));

  public static final ConfigKey<Long> APPEND_INFLIGHT_BYTES =
      define(
          derived("append.inflight.bytes", size(1), BrokerConfig::defaultFrameBudget),
          "Memory for batches that are being replicated. Producers are throttled above it."
              + " Offset commits that wait for replication may take half as much again."
              + " Minimum: max.frame.bytes. Default: 1/8 of the heap, at least two frames.");

  public static final ConfigKey<Integer> HANDSHAKE_TIMEOUT_MILLIS =
      define(
          withDefault("handshake.timeout.millis", integer(100, 600_000), 10_000),
          "Time for a connection to complete its handshake, 100 to 600000. Default: 10000.");

  public static final ConfigKey<Integer> RAFT_ELECTION_TIMEOUT_MILLIS =
      define(
          withDefault("raft.election.timeout.millis", integer(100, 60_000), 2000),
          "Time after which a replica without a leader starts an election, 100 to 60000."
              + " Heartbeats are sent four times as often. Default: 2000.");

  public static final ConfigKey<Integer> FAILURE_DETECTION_MILLIS =
      define(
          withDefault("failure.detection.millis", integer(600, 600_000), 800),
          "A broker that is silent for this long loses its leaderships, 600 to 600000. False"
              + " alarms raise the limit temporarily, up to fourfold. A refused connection"
              + " counts at once. Default: 800.");

  public static final ConfigKey<Boolean> LEADER_BALANCING_ENABLED =
      define(
          withDefault("leader.balancing.enabled", ConfigKey::parseBoolean, true),
          "Transfers partition leaderships until they are spread evenly over the brokers,"
              + " and away from a broker whose outgoing link is saturated. Default: true.");

  public static final ConfigKey<Integer> CHECKPOINT_INTERVAL_MILLIS =
      define(
          withDefault("checkpoint.interval.millis", integer(100, 3_600_000), 60_000),
          "Time between the checkpoints of an active replica, 100 to 3600000. Default: 60000.");

  public static final ConfigKey<Integer> RETENTION_CHECK_INTERVAL_MILLIS =
      define(
          withDefault("retention.check.interval.millis", integer(50, 3_600_000), 1000),
          "Interval between retention checks, 50 to 3600000. Default: 1000.");

  public static final ConfigKey<Integer> SEGMENT_DELETE_DELAY_MILLIS =
      define(
          withDefault("segment.delete.delay.millis", integer(0, 3_600_000), 60_000),
          "Delay before expired segment files are deleted, 0 to 3600000. It is shortened"
              + " when they exceed 5% of the partition's size limit. Default: 60000.");

  public static final ConfigKey<Long> DISK_LOW_BYTES =
      define(
          withDefault("disk.low.bytes", size(0), 0L),
          "Writes and new topics are rejected below this much free space. Below a quarter"
              + " of it, only operations that free space are accepted. Minimum: 1 MiB. Default:"
              + " 0, which means 10% of the disk, at most 1 GiB.");

  public static final ConfigKey<Long> CATCHUP_BYTES_PER_SECOND =
      define(
          derived(
              "catchup.bytes.per.second",
              size(64 * KIB),
              config -> 16L * MIB * Platform.current().processors()),
          "Rate at which this broker sends its backlog to lagging followers, in addition to new"
              + " records. A follower that a commit waits for is exempt. Minimum: 64 KiB."
              + " Default: as fast as the acks stay prompt, and at least 16 MiB per processor.");
  public static final ConfigKey<Long> RESYNC_BYTES_PER_SECOND =
      define(
          withDefault("resync.bytes.per.second", size(64 * KIB), 100L * MIB),
          "Rate limit for repairing replicas from other brokers. Minimum: 64 KiB. Default:"
              + " 100 MiB.");

  public static final ConfigKey<Long> SCRUB_BYTES_PER_SECOND =
      define(
          withDefault("scrub.bytes.per.second", size(0), 4L * MIB),
          "Read rate of the background corruption scan; 0 disables it. Default: 4 MiB.");

  public static final ConfigKey<Integer> SCRUB_INTERVAL_MILLIS =
      define(
          withDefault("scrub.interval.millis", integer(100, Integer.MAX_VALUE), 21_600_000),
          "Pause between corruption scans, at least 100. Default: 21600000 (6 hours).");

  public static final ConfigKey<Boolean> SINGLE_REPLICA_FALLBACK =
      define(
          withDefault("single.replica.fallback", ConfigKey::parseBoolean, false),
          "While the cluster has one broker, a new topic that asks for 3 or 5 replicas gets one"
              + ". For tests. Default: false.");

  public static final ConfigKey<Boolean> FAULTS_ALLOWED =
      define(
          withDefault("faults.allowed", ConfigKey::parseBoolean, false),
          "Lets any client inject network faults between brokers. For tests only. Default: false.");

  private final long maxHeapBytes;
  private final long maxFileDescriptors;
  private final Map<String, ConfigKey<?>> keys = new LinkedHashMap<>();
  private final Map<String, String> configured = new HashMap<>();
  private final Map<String, @Nullable Object> values = new LinkedHashMap<>();

  private BrokerConfig(
      Properties properties,
      long maxHeapBytes,
      long maxFileDescriptors,
      List<ConfigKey<?>> moduleKeys) {
    this.maxHeapBytes = maxHeapBytes;
    this.maxFileDescriptors = maxFileDescriptors;
    CORE_KEYS.forEach(key -> keys.put(key.name(), key));
    moduleKeys.forEach(key -> keys.put(key.name(), key));
    List<String> problems = new ArrayList<>();
    for (String name : new TreeSet<>(properties.stringPropertyNames())) {
      if (!keys.containsKey(name)) {
        describeUnknown(name, properties.getProperty(name), moduleKeys).ifPresent(problems::add);
      }
      if (!properties.getProperty(name).isBlank()) {
        configured.put(name, properties.getProperty(name).trim());
      }
    }
    if (!problems.isEmpty()) {
      throw new ConfigException(String.join(" ", problems));
    }
    for (ConfigKey<?> key : keys.values()) {
      if (properties.get(key.name()) instanceof Path path) {
        configured.put(key.name(), path.toString());
        values.put(key.name(), path.toAbsolutePath().normalize());
      } else {
        values.put(key.name(), resolve(key));
      }
    }
    checkConsistency();
  }

  /**
   * Describes a key that no module declares, with the likely cause: a typo, or a missing module. A
   * missing module's key is accepted if it is blank, because a blank value means that it is unset.
   */
  private Optional<String> describeUnknown(
      String name, String value, List<ConfigKey<?>> moduleKeys) {
    String prefix = name.split("\\.", 2)[0];
    boolean moduleIsMissing =
        MODULES.contains(prefix)
            && moduleKeys.stream().noneMatch(key -> key.name().startsWith(prefix + "."));
    if (!moduleIsMissing || KeyHints.nearMiss(name, keys.keySet()).isPresent()) {
      return Optional.of(KeyHints.describe(name, value, keys.keySet()));
    }
    return value.isBlank()
        ? Optional.empty()
        : Optional.of(describeMissingModule(name + " is set", "millrace-" + prefix) + ".");
  }

  /** Returns the error for a setting or stored state that needs a module which is not there. */
  public static String describeMissingModule(String need, String module) {
    return "%s, but %s is not on the class path. Add it, or run the broker from the release"
        .formatted(need, module);
  }

  /**
   * Reads a UTF-8 properties file. In a value, <code>${NAME}</code> stands for an environment
   * variable.
   *
   * @param moduleKeys the settings of the modules on the class path
   * @throws ConfigException if the file is unreadable or a setting is invalid
   */
  public static BrokerConfig load(Path file, List<ConfigKey<?>> moduleKeys) {
    try {
      Matcher shellSyntax = SHELL_SYNTAX.matcher(TextFiles.read(file));
      if (shellSyntax.find()) {
        throw new ConfigException(
            "The line %s has a quote, a ~ or a comment that would become part of the value. Remove it, or put a backslash before it"
                .formatted(shellSyntax.group().strip()));
      }
      Properties properties = TextFiles.readProperties(file);
      properties.replaceAll((key, value) -> substitute((String) value, System.getenv()));
      return of(properties, Platform.current().maxHeapBytes(), moduleKeys);
    } catch (NoSuchFileException e) {
      throw new ConfigException("Configuration file " + file + " does not exist", e);
    } catch (IOException | IllegalArgumentException e) {
      throw new ConfigException("Cannot read " + file + ": " + e.getMessage(), e);
    } catch (ConfigException e) {
      throw new ConfigException(file + ": " + e.getMessage(), e);
    }
  }

  static String substitute(String value, Map<String, String> environment) {
    return VARIABLE
        .matcher(value)
        .replaceAll(
            match -> {
              String replacement = environment.get(match.group(1));
              if (replacement == null) {
                throw new ConfigException(
                    "The environment variable %s is not set. Set it, or replace %s in the file"
                        .formatted(match.group(1), match.group()));
              }
              return Matcher.quoteReplacement(replacement);
            });
  }

  /**
   * Creates a configuration from properties. A file or directory may be given as a {@link Path}
   * instead of text, so that it can be on another file system than the default one.
   *
   * @param maxHeapBytes the heap size from which default memory budgets are derived
   * @param moduleKeys the settings of the modules on the class path
   * @throws ConfigException if a setting is invalid
   */
  public static BrokerConfig of(
      Properties properties, long maxHeapBytes, List<ConfigKey<?>> moduleKeys) {
    return of(properties, maxHeapBytes, Platform.current().maxFileDescriptors(), moduleKeys);
  }

  /** Like {@link #of(Properties, long, List)}, for a process with the given limit on open files. */
  public static BrokerConfig of(
      Properties properties,
      long maxHeapBytes,
      long maxFileDescriptors,
      List<ConfigKey<?>> moduleKeys) {
    return new BrokerConfig(properties, maxHeapBytes, maxFileDescriptors, moduleKeys);
  }

  /** Returns the configured or default value. An unset optional file is null. */
  // The value came from this key's parser or default. It is null only if the key's type says so,
  // which NullAway cannot follow through a type variable.
  @SuppressWarnings({"unchecked", "NullAway"})
  public <T extends @Nullable Object> T get(ConfigKey<T> key) {
    return (T) values.get(key.name());
  }

  /** Returns whether the value comes from the file, and is not the default. */
  public boolean isSet(ConfigKey<?> key) {
    return configured.containsKey(key.name());
  }

  /**
   * Returns the frame size limit between brokers. It does not fall with {@code max.frame.bytes}: a
   * follower that rejected an entry which its leader has appended would block the Raft group.
   */
  public int maxPeerFrameBytes() {
    return Math.max(get(MAX_FRAME_BYTES), MIN_PEER_FRAME_BYTES);
  }

  /** Returns the limit on record batches in unsent fetch responses. One frame always fits. */
  public long fetchResponseBytes() {
    return heapShare(4, Math.max(64 * MIB, get(MAX_FRAME_BYTES)));
  }

  /** Returns the files for TLS between brokers, or null if TLS is disabled. */
  public @Nullable TlsFiles peerTls() {
    return get(PEER_TLS_KEY) == null
        ? null
        : new TlsFiles(get(PEER_TLS_CERTIFICATE), get(PEER_TLS_KEY), get(PEER_TLS_TRUST));
  }

  /** Returns one line per key: {@code key = value (origin)}. */
  public String describe() {
    StringJoiner lines = new StringJoiner("\n");
    for (String name : values.keySet()) {
      String value = configured.getOrDefault(name, Objects.toString(values.get(name), ""));
      lines.add(name + " = " + value + (configured.containsKey(name) ? " (file)" : " (default)"));
    }
    return lines.toString();
  }

  /** Returns the keys of the core, followed by those of the modules. */
  public List<ConfigKey<?>> keys() {
    return List.copyOf(keys.values());
  }

  /** Returns the addresses that the broker will bind, by key. Those keys end in "listen". */
  public Map<String, HostPort> listeners() {
    Map<String, HostPort> listeners = new LinkedHashMap<>();
    values.forEach(
        (name, value) -> {
          if (name.endsWith("listen") && value instanceof HostPort address) {
            listeners.put(name, address);
          }
        });
    return listeners;
  }

  /** Returns a fraction of the heap in bytes, but at least a minimum. */
  public long heapShare(int divisor, long minBytes) {
    return Math.max(maxHeapBytes / divisor, minBytes);
  }

  long maxHeapBytes() {
    return maxHeapBytes;
  }

  /**
   * Returns one connection for each 512 KiB of heap, and at most half of the file descriptors.
   *
   * <p>An idle connection takes 4 KiB, but a hostile one can hold 200 KiB of buffers. Half of the
   * file descriptors are left for other uses, because a replica fails if it cannot open a segment.
   */
  static int defaultConnections(long heapBytes, long fileDescriptors) {
    return (int) Math.min(Math.max(100, heapBytes / (512 * KIB)), fileDescriptors / 2);
  }

  private static int defaultHandshakes(long fileDescriptors) {
    return (int) Math.min(256, fileDescriptors / 8);
  }

  /**
   * Returns how many replicas fit both into the heap and into the file descriptors that other uses
   * leave. Each replica needs two descriptors, for its active segment and that segment's index.
   */
  static int defaultPartitions(long heapBytes, long fileDescriptors) {
    long sockets =
        defaultConnections(heapBytes, fileDescriptors) + defaultHandshakes(fileDescriptors);
    long olderSegments = fileDescriptors / 8;
    long jarsAndPeers = 128;
    long left = fileDescriptors - sockets - olderSegments - jarsAndPeers;
    long fitInHeap = Math.min(4096, heapBytes / (512 * KIB));
    return (int) Math.max(1, Math.min(fitInHeap, left / 2));
  }

  /** A {@link ConfigKey} without its description. */
  private record Spec<T extends @Nullable Object>(
      String name, Function<String, T> parser, @Nullable Function<BrokerConfig, T> defaultValue) {}

  private static <T> Spec<T> required(String name, Function<String, T> parser) {
    return new Spec<>(name, parser, null);
  }

  /** A setting whose value is null unless it is set. */
  private static <T> Spec<@Nullable T> optional(String name, Function<String, @Nullable T> parser) {
    return new Spec<@Nullable T>(name, parser, config -> null);
  }

  private static <T> Spec<T> withDefault(String name, Function<String, T> parser, T value) {
    return new Spec<>(name, parser, config -> value);
  }

  /** A setting whose default depends on the machine or on earlier settings. */
  private static <T> Spec<T> derived(
      String name, Function<String, T> parser, Function<BrokerConfig, T> defaultValue) {
    return new Spec<>(name, parser, defaultValue);
  }

  private static String parseRack(String text) {
    if (!text.matches("\\P{Cntrl}{1,255}")) {
      throw new IllegalArgumentException("expected at most 255 printable characters");
    }
    return text;
  }

  private long defaultFrameBudget() {
    return heapShare(8, 2L * get(MAX_FRAME_BYTES));
  }

  private static <T extends @Nullable Object> ConfigKey<T> define(Spec<T> spec, String doc) {
    return define(new ConfigKey<>(spec.name(), spec.parser(), spec.defaultValue(), doc));
  }

  private static <T extends @Nullable Object> ConfigKey<T> define(ConfigKey<T> key) {
    CORE_KEYS.add(key);
    return key;
  }

  private <T extends @Nullable Object> T resolve(ConfigKey<T> key) {
    String text = configured.get(key.name());
    try {
      if (text != null) {
        return key.parser().apply(text);
      }
      if (key.defaultValue() == null) {
        throw missing(key);
      }
      return key.defaultValue().apply(this);
    } catch (IllegalArgumentException e) {
      throw invalid(key, e.getMessage());
    }
  }

  private void checkConsistency() {
    HostPort advertised = get(ADVERTISED);
    boolean fixedPort = get(LISTEN).port() != 0;
    if (advertised.isWildcard() || (fixedPort && advertised.port() == 0)) {
      throw invalid(ADVERTISED, "must be a host and port that clients and brokers can connect to");
    }
    if (isSet(FORWARDED_ADVERTISED) && !isSet(FORWARDED_LISTEN)) {
      throw missing(FORWARDED_LISTEN);
    }
    if (fixedPort && get(CLUSTER_BROKERS).isEmpty()) {
      throw missing(CLUSTER_BROKERS);
    }
    HostPort listed = get(CLUSTER_BROKERS).getOrDefault(get(BROKER_ID), advertised);
    if (advertised.port() != 0 && !listed.equals(advertised)) {
      throw invalid(ADVERTISED, "must match this broker's entry in cluster.brokers, " + listed);
    }
    for (var budget : List.of(NETWORK_IN_BYTES, APPEND_INFLIGHT_BYTES)) {
      if (get(budget) < get(MAX_FRAME_BYTES)) {
        throw invalid(budget, "must be at least max.frame.bytes, " + get(MAX_FRAME_BYTES));
      }
    }
    if (get(DISK_LOW_BYTES) != 0 && get(DISK_LOW_BYTES) < MIB) {
      throw invalid(DISK_LOW_BYTES, "must be at least " + MIB);
    }
    checkTls();
  }

  private void checkTls() {
    for (var key : List.of(TLS_CERTIFICATE, TLS_KEY, TLS_TRUST, TLS_CLIENT_TRUST)) {
      if (get(key) != null && (get(TLS_CERTIFICATE) == null || get(TLS_KEY) == null)) {
        throw invalid(key, "TLS needs tls.certificate and tls.key");
      }
    }
    var tls = List.of(PEER_TLS_CERTIFICATE, PEER_TLS_KEY, PEER_TLS_TRUST);
    var set = tls.stream().filter(key -> get(key) != null).toList();
    if (!set.isEmpty() && !set.equals(tls)) {
      throw invalid(set.get(0), "TLS needs peer.tls.certificate, peer.tls.key and peer.tls.trust");
    }
  }

  /** Returns the error for a key that is needed but not set. */
  public static ConfigException missing(ConfigKey<?> key) {
    return new ConfigException(key.name() + " is missing. " + key.doc());
  }

  /** Returns the error for a value that does not fit the other settings. */
  public ConfigException invalid(ConfigKey<?> key, @Nullable String reason) {
    String value = configured.getOrDefault(key.name(), Objects.toString(get(key)));
    return new ConfigException("Invalid " + key.name() + " = " + value + ": " + reason);
  }
}
