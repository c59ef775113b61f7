package io.millrace.tools.cli;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import org.jspecify.annotations.Nullable;

/**
 * The directory layout of a local cluster.
 *
 * <pre>
 * HOME/                      mode 700, unless it existed before
 *   cluster.json             cluster id, broker addresses and JVM settings
 *   cluster.secret           shared secret that authenticates the brokers, mode 600
 *   security/                certificates and credentials, if created with --secure
 *   broker-N/                mode 700
 *     broker.properties      generated at each start
 *     pid                    process id and process start time
 *     data/                  data directory
 *     log/broker.log         rotated at 20 MB
 *     log/broker.out         standard output and error since the last start
 * </pre>
 *
 * @param credentialsOrNull the credentials file that the user specified
 */
public record ClusterHome(Path directory, @Nullable Path credentialsOrNull) {
  public static final String KAFKA_FILE = "kafka.properties";
  public static final String KCAT_FILE = "kcat.conf";
  private static final String ADMIN_FILE = "admin.properties";

  public ClusterHome(Path directory) {
    this(directory, null);
  }

  /** Returns {@code option} unless it is null, else {@code $MILLRACE_HOME}, else {@code ./data}. */
  public static Path locate(@Nullable Path option, Map<String, String> environment) {
    String variable = environment.getOrDefault("MILLRACE_HOME", "");
    Path home = option != null ? option : Path.of(variable.isBlank() ? "data" : variable);
    return home.toAbsolutePath().normalize();
  }

  /** Returns this home without symbolic links in its path, if it exists. */
  public ClusterHome real() {
    try {
      return Files.exists(directory)
          ? new ClusterHome(directory.toRealPath(), credentialsOrNull)
          : this;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public boolean hasCluster() {
    return Files.isRegularFile(clusterFile());
  }

  public String noClusterMessage() {
    return "there is no cluster in "
        + directory
        + "; set --home, or start one with: bin/millrace cluster up";
  }

  public Path clusterFile() {
    return directory.resolve("cluster.json");
  }

  public Path secretFile() {
    return directory.resolve("cluster.secret");
  }

  public Path securityDirectory() {
    return directory.resolve("security");
  }

  public Path adminCredentials() {
    return securityDirectory().resolve(ADMIN_FILE);
  }

  /** Returns the credentials file for this cluster, or null if it needs none. */
  public @Nullable Path credentialsFor(ClusterFile cluster) {
    return cluster.secure()
        ? Objects.requireNonNullElse(credentialsOrNull, adminCredentials())
        : null;
  }

  /**
   * Points the clients' settings at this directory's CA certificate, after a move or a copy. They
   * need an absolute path, because clients resolve a relative one against their working directory.
   */
  public void relocateClientFiles() {
    String ca = Matcher.quoteReplacement(real().securityDirectory().resolve("ca.pem").toString());
    try {
      for (String name : List.of(ADMIN_FILE, KAFKA_FILE, KCAT_FILE)) {
        Path file = securityDirectory().resolve(name);
        String text = Files.exists(file) ? Files.readString(file) : "";
        String relocated = text.replaceAll("(?m)=/.*/security/ca\\.pem$", "=" + ca);
        if (!relocated.equals(text)) {
          Path temporary = Files.createTempFile(securityDirectory(), name, ".new"); // Mode 600.
          Files.writeString(temporary, relocated, StandardOpenOption.SYNC);
          Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public Path brokerDirectory(int brokerId) {
    return directory.resolve("broker-" + brokerId);
  }

  public Path dataDirectory(int brokerId) {
    return brokerDirectory(brokerId).resolve("data");
  }

  public Path configFile(int brokerId) {
    return brokerDirectory(brokerId).resolve("broker.properties");
  }

  public Path pidFile(int brokerId) {
    return brokerDirectory(brokerId).resolve("pid");
  }

  public Path logFile(int brokerId) {
    return brokerDirectory(brokerId).resolve("log/broker.log");
  }
}
