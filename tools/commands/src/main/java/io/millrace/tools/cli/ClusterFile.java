package io.millrace.tools.cli;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParseException;
import io.millrace.inspect.Formats;
import io.millrace.protocol.text.TextFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The contents of a local cluster's {@code cluster.json}. The component names are the JSON keys.
 *
 * @param heap the brokers' maximum heap size, in the syntax of {@code -Xmx}
 * @param javaOptions additional JVM options for the brokers
 * @param settings additional lines for every broker's {@code broker.properties}
 * @param allowFaults whether the brokers accept requests to inject network faults
 * @param secure whether the brokers require TLS and a login
 */
public record ClusterFile(
    int version,
    String clusterId,
    List<Member> brokers,
    String heap,
    List<String> javaOptions,
    Map<String, String> settings,
    boolean allowFaults,
    boolean secure) {

  private static final int VERSION = 1;
  public static final int MAX_PORT = 65_535;
  private static final int HTTP_PORT_OFFSET = 100;
  private static final int KAFKA_PORT_OFFSET = 200;

  /** The highest port of a broker whose HTTP and Kafka ports are valid too. */
  public static final int MAX_BROKER_PORT = MAX_PORT - KAFKA_PORT_OFFSET;

  private static final Gson JSON =
      new GsonBuilder().disableHtmlEscaping().setPrettyPrinting().create();

  /**
   * One broker of the cluster.
   *
   * @param formatted whether its data directory has been created. A directory that disappears later
   *     is not recreated, because an empty replica must not vote under its old identity.
   * @param joins whether it was added or wiped later, and so is not an initial voter
   */
  public record Member(int id, String host, int port, boolean formatted, boolean joins) {
    public String address() {
      return host + ":" + port;
    }

    public String httpAddress() {
      return host + ":" + (port + HTTP_PORT_OFFSET);
    }

    public String kafkaAddress() {
      return host + ":" + (port + KAFKA_PORT_OFFSET);
    }

    private boolean isValid() {
      return id > 0 && host != null && !host.isBlank() && port > 0 && port <= MAX_PORT;
    }
  }

  public ClusterFile {
    javaOptions = Objects.requireNonNullElse(javaOptions, List.of());
    settings = Objects.requireNonNullElse(settings, Map.of());
  }

  /** Describes a new cluster, which has no additional options or settings and allows no faults. */
  public static ClusterFile of(String id, List<Member> brokers, String heap, boolean secure) {
    return new ClusterFile(VERSION, id, brokers, heap, List.of(), Map.of(), false, secure);
  }

  /** Returns {@code bootstrap.servers} for Kafka clients. */
  public String kafkaBootstrap() {
    return String.join(",", brokers.stream().map(Member::kafkaAddress).toList());
  }

  /** Returns the ports that a broker occupies: its own, its HTTP port and its Kafka port. */
  public static List<Integer> portsOf(int brokerPort) {
    return List.of(brokerPort, brokerPort + HTTP_PORT_OFFSET, brokerPort + KAFKA_PORT_OFFSET);
  }

  /** Reads the file, or throws {@link CommandException} if it is unreadable or invalid. */
  public static ClusterFile read(Path path) {
    try {
      return validate(JSON.fromJson(TextFiles.read(path), ClusterFile.class));
    } catch (IOException | JsonParseException e) {
      throw new CommandException(
          "cannot read %s: %s; restore it or use another --home", path, e.getMessage());
    }
  }

  private static ClusterFile validate(ClusterFile file) {
    if (file == null
        || file.clusterId == null
        || file.heap == null
        || file.brokers == null
        || file.brokers.isEmpty()) {
      throw new JsonParseException("clusterId, brokers and heap are required");
    }
    if (file.version != VERSION) {
      throw new JsonParseException("unsupported version " + file.version + ", expected " + VERSION);
    }
    var ids = new HashSet<Integer>();
    for (Member member : file.brokers) {
      if (member == null || !member.isValid() || !ids.add(member.id())) {
        throw new JsonParseException("each broker needs a unique id, a host and a port");
      }
    }
    return file;
  }

  /** Replaces the file atomically. */
  public void write(Path path) throws IOException {
    Path temporary = path.resolveSibling(path.getFileName() + ".new");
    Files.deleteIfExists(temporary);
    Files.writeString(
        temporary, JSON.toJson(this) + "\n", StandardOpenOption.CREATE, StandardOpenOption.SYNC);
    Files.move(temporary, path, StandardCopyOption.ATOMIC_MOVE);
  }

  /** Returns the broker, or throws {@link CommandException} if there is none with this id. */
  public Member member(int brokerId) {
    int index = ids().indexOf(brokerId);
    if (index < 0) {
      throw new CommandException(
          "there is no broker %d; this cluster has %s", brokerId, Formats.list(ids()));
    }
    return brokers.get(index);
  }

  /** Returns a copy with the broker added or replaced. */
  public ClusterFile with(Member member) {
    var members = new ArrayList<>(without(member.id()).brokers);
    members.add(member);
    members.sort(Comparator.comparingInt(Member::id));
    return new ClusterFile(
        version, clusterId, members, heap, javaOptions, settings, allowFaults, secure);
  }

  public ClusterFile without(int brokerId) {
    List<Member> members = brokers.stream().filter(member -> member.id() != brokerId).toList();
    return new ClusterFile(
        version, clusterId, members, heap, javaOptions, settings, allowFaults, secure);
  }

  /** Returns a copy with other settings. A null argument keeps the current value. */
  public ClusterFile withSettings(
      @Nullable String heap, @Nullable List<String> javaOptions, @Nullable Boolean allowFaults) {
    return new ClusterFile(
        version,
        clusterId,
        brokers,
        Objects.requireNonNullElse(heap, this.heap),
        Objects.requireNonNullElse(javaOptions, this.javaOptions),
        settings,
        Objects.requireNonNullElse(allowFaults, this.allowFaults),
        secure);
  }

  /** Returns a copy with changed broker settings. An empty value removes a setting. */
  public ClusterFile withBrokerSettings(Map<String, String> changes) {
    Map<String, String> changed = new TreeMap<>(settings);
    changed.putAll(changes);
    changed.values().removeIf(String::isBlank);
    return new ClusterFile(
        version, clusterId, brokers, heap, javaOptions, changed, allowFaults, secure);
  }

  public List<Integer> initialVoters() {
    return brokers.stream().filter(member -> !member.joins()).map(Member::id).toList();
  }

  public List<Integer> ids() {
    return brokers.stream().map(Member::id).toList();
  }

  public List<String> addresses() {
    return brokers.stream().map(Member::address).toList();
  }
}
