package io.millrace.tools.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerMain;
import io.millrace.inspect.Formats;
import io.millrace.inspect.ProcessState;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Ownership;
import io.millrace.tools.cli.Waits;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The process of one local broker. It outlives the command that starts it, and later commands find
 * it through its PID file.
 */
public final class BrokerProcess {
  /**
   * Detaches a command from the terminal and prints its PID. The command first waits for a line on
   * its input, which is sent after writing the PID file, so no broker ever runs without one. It is
   * a grandchild, because a running child would delay the exit of this JVM by 300 ms.
   */
  private static final String DETACH =
      """
      trap '' INT HUP
      command -v setsid >/dev/null && set -- setsid "$@"
      exec 3<&0
      { read -r go <&3 && exec "$@" 3<&-; } >&2 &
      echo $!
      wait
      """;

  private static final Duration KILL_TIMEOUT = Duration.ofSeconds(10);

  private final int id;
  private final String address;
  private final Ownership ownership;
  private final Path pidFile;
  private final Path logFile;
  private final Path outputFile;

  BrokerProcess(ClusterHome home, int id, String address) {
    this.id = id;
    this.address = address;
    this.ownership = new Ownership(home);
    this.pidFile = home.pidFile(id);
    this.logFile = home.logFile(id);
    this.outputFile = logFile.resolveSibling("broker.out");
  }

  /** Returns the command line that runs a broker with the JVM and class path of this process. */
  List<String> javaCommand(String heap, List<String> options, Path config) throws IOException {
    var command = new ArrayList<String>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.add(ownership.label(address));
    command.add("-Xmx" + heap);
    // bin/millrace exports the options that depend on the JDK and the machine, one per line.
    System.getenv().getOrDefault("MILLRACE_INHERITED_OPTIONS", "").lines().forEach(command::add);
    try (InputStream file = BrokerProcess.class.getResourceAsStream("/broker-jvm.options")) {
      new String(file.readAllBytes(), UTF_8)
          .lines()
          .filter(line -> line.startsWith("-"))
          .forEach(command::add);
    }
    command.addAll(options);
    String classPath =
        Arrays.stream(System.getProperty("java.class.path").split(File.pathSeparator))
            .map(entry -> Path.of(entry).toAbsolutePath().toString())
            .collect(Collectors.joining(File.pathSeparator));
    command.addAll(
        List.of("-cp", classPath, BrokerMain.class.getName(), "--config", config.toString()));
    return command;
  }

  int id() {
    return id;
  }

  public ProcessState state() throws IOException {
    Optional<ProcessIdentity> process = process();
    return process.isEmpty() ? ProcessState.DOWN : process.get().state();
  }

  private Optional<ProcessIdentity> process() throws IOException {
    Optional<ProcessIdentity> process = ProcessIdentity.read(pidFile);
    return process.isPresent() && ownership.isCopiedPidFile(id) ? Optional.empty() : process;
  }

  boolean isDown() throws IOException {
    return state() == ProcessState.DOWN;
  }

  /** Returns the process id, or throws {@link CommandException} if the broker is down. */
  public long pid() throws IOException {
    requireAlive();
    return process().orElseThrow().pid();
  }

  /** Throws {@link CommandException} if the broker is down or paused. */
  public void requireRunning() throws IOException {
    requireAlive();
    if (state() == ProcessState.PAUSED) {
      throw new CommandException(
          "broker %d is paused; resume it with: bin/millrace cluster resume %d", id, id);
    }
  }

  private void requireAlive() throws IOException {
    if (isDown()) {
      ownership.requireNoOtherCluster(List.of(address));
      throw new CommandException(
          "broker %d is not running; start it with: bin/millrace cluster start %d", id, id);
    }
  }

  void start(List<String> command) throws IOException {
    Files.createDirectories(logFile.getParent());
    var shell = new ArrayList<>(List.of("/bin/sh", "-c", DETACH, "millrace-broker"));
    shell.addAll(command);
    Path directory = pidFile.getParent();
    var builder =
        new ProcessBuilder(shell)
            .directory(requireNonNull(directory).toFile())
            .redirectError(outputFile.toFile());
    // Relative, because Logback would interpret characters such as % in the name of a directory.
    builder.environment().put("MILLRACE_LOG_FILE", directory.relativize(logFile).toString());
    Process process = builder.start();
    try (OutputStream input = process.getOutputStream()) {
      // exec keeps the process ID and start time, so the broker inherits the subshell's identity.
      ProcessIdentity.of(Long.parseLong(process.inputReader().readLine())).write(pidFile);
      input.write('\n');
    } finally {
      process.destroyForcibly();
    }
  }

  /**
   * Returns whether the broker has printed its READY line since {@link #start}.
   *
   * @throws CommandException if the process has exited
   */
  boolean isReady() throws IOException {
    if (isDown()) {
      throw new CommandException(
          "broker %d exited during startup: %s; see %s", id, exitReason(), logFile);
    }
    return output().anyMatch(line -> line.startsWith("READY broker=" + id + " "));
  }

  private String exitReason() throws IOException {
    return output()
        // Skip stack frames, and the generic lines that the JVM prints after the actual cause.
        .filter(line -> !line.matches("(\\s.*|Error: (A fatal exception|Could not create).*)?"))
        .reduce((earlier, later) -> later)
        .orElse("no output");
  }

  private Stream<String> output() throws IOException {
    return new String(Files.readAllBytes(outputFile), UTF_8).lines();
  }

  /** Shuts the broker down cleanly, which transfers its leaderships, and waits for it to exit. */
  public void stop(Duration timeout) throws IOException, InterruptedException {
    requireAlive();
    requestStop();
    awaitExit(timeout);
  }

  /** Sends SIGKILL and waits for the process to exit. */
  public void kill() throws IOException, InterruptedException {
    requireAlive();
    killIfAlive();
  }

  public void pause() throws IOException, InterruptedException {
    requireAlive();
    signal("STOP");
  }

  public void resume() throws IOException, InterruptedException {
    requireAlive();
    signal("CONT");
  }

  void requestStop() throws IOException, InterruptedException {
    // A paused process handles SIGTERM only after it is resumed.
    signal("CONT");
    signal("TERM");
  }

  void killIfAlive() throws IOException, InterruptedException {
    signal("KILL");
    awaitExit(KILL_TIMEOUT);
  }

  private void signal(String name) throws IOException, InterruptedException {
    Optional<ProcessIdentity> process = process();
    if (process.isPresent()) {
      process.get().signal(name);
    }
  }

  private void awaitExit(Duration timeout) throws IOException, InterruptedException {
    if (!Waits.until(timeout, this::isDown)) {
      throw new CommandException(
          "broker %d is still shutting down after %s; see %s",
          id, Formats.duration(timeout), logFile);
    }
  }
}
