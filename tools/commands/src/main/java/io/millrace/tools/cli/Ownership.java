package io.millrace.tools.cli;

import io.millrace.client.ClientConfig;
import io.millrace.inspect.Shell;
import io.millrace.protocol.text.TextFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Decides which brokers belong to the directory of a local cluster.
 *
 * <p>Ports cannot decide that, because two projects use the same defaults. Nor can the cluster id
 * or a PID file, because a copy has them too. So a broker belongs to the real path at which it was
 * started. That stays true while it runs, because it halts if its data leaves that path.
 *
 * <ul>
 *   <li>Requests: each connection names the path in its handshake; see {@link #restrict}.
 *   <li>Signals: a PID file does not count if it {@linkplain #isCopiedPidFile was copied}.
 *   <li>Starts and error messages: {@link #otherCluster} finds who else uses the addresses.
 * </ul>
 */
public record Ownership(ClusterHome home) {
  private static final String LABEL = "-Dmillrace.local.broker=";
  private static final Pattern LABELLED = Pattern.compile("/java " + LABEL + "(\\S+?),(file:\\S+)");

  public Ownership {
    home = home.real();
  }

  /** Returns the brokers' {@code cluster.instance}. The slash preserves a trailing space. */
  public String instance() {
    return home.directory() + "/";
  }

  /** Keeps a client away from the brokers of other directories, also when it reconnects. */
  public ClientConfig.Builder restrict(ClientConfig.Builder config, String clusterId) {
    return config.expectCluster(clusterId, instance());
  }

  /**
   * Returns the JVM option that shows a broker's directory in the process table. It must come
   * first, because Java reads only the start of a long command line.
   */
  public String label(String address) {
    return LABEL + address + "," + home.directory().toUri();
  }

  /** Returns an error message if a broker of another directory has one of these addresses. */
  public Optional<String> otherCluster(List<String> addresses) {
    for (ProcessHandle process : ProcessHandle.allProcesses().toList()) {
      Matcher label = LABELLED.matcher(process.info().commandLine().orElse(""));
      if (label.find() && addresses.contains(label.group(1))) {
        Path other = Path.of(URI.create(label.group(2)));
        if (!new ClusterHome(other).hasCluster()) { // A paused broker cannot halt.
          return Optional.of(
              "%s belongs to the cluster that was in %s; stop its broker with: kill -9 %s"
                  .formatted(label.group(1), other, process.pid()));
        }
        if (!other.equals(home.directory())
            && new ClusterHome(other).real().directory().equals(home.directory())) {
          return Optional.of(
              "the cluster moved from %s to %s while it was running; run `cluster down`, then `cluster up`"
                  .formatted(other, home.directory()));
        }
        if (!other.equals(home.directory())) {
          return Optional.of(
              ("%s belongs to the cluster in %s (PID %s), not to %s; select that cluster with"
                      + " --home, or stop it with: bin/millrace cluster down --home %s")
                  .formatted(
                      label.group(1),
                      other,
                      process.pid(),
                      home.directory(),
                      Shell.quote(other.toString())));
        }
      }
    }
    return Optional.empty();
  }

  /** Throws {@link CommandException} if there is an {@link #otherCluster}. */
  public void requireNoOtherCluster(List<String> addresses) {
    Optional<String> other = otherCluster(addresses);
    if (other.isPresent()) {
      throw new CommandException(other.get());
    }
  }

  /**
   * Returns whether a broker's PID file is a copy of one that is still in the directory where the
   * process started. A file that was moved is no copy, so its process can still be stopped.
   */
  public boolean isCopiedPidFile(int id) throws IOException {
    Path original = startedIn(id).pidFile(id);
    return Files.exists(original)
        && !original.equals(home.pidFile(id))
        && Files.mismatch(original, home.pidFile(id)) < 0;
  }

  /** Returns the home in which a broker last started. It differs after a move or a copy. */
  ClusterHome startedIn(int id) {
    Properties config;
    try {
      config = TextFiles.readProperties(home.configFile(id));
    } catch (NoSuchFileException neverStarted) {
      return home;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    String data = config.getProperty("data.dir");
    return data == null ? home : new ClusterHome(Path.of(data, "../..").normalize()).real();
  }

  /** Returns what to do if none of the brokers responds. */
  String remedy(ClusterFile cluster) {
    Path before = startedIn(cluster.ids().get(0)).directory();
    return before.equals(home.directory())
        ? "see: bin/millrace cluster status"
        : "the cluster last ran in " + before + "; start it here with: bin/millrace cluster up";
  }
}
