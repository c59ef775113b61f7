package io.millrace.tools.local;

import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * One broker of the local cluster as a process of its own.
 *
 * <p>Owns: its pid file and the two files that its output goes to. Nothing is signalled unless pid
 * and process start agree with the pid file, so a stranger that got the pid is never hit.
 */
final class BrokerProcess {
  /**
   * Runs a command that outlives its parent: own session where setsid(1) exists, so that Ctrl-C and
   * a closed terminal do not reach it, and in any case with those signals ignored. It begins with a
   * line on its input, and not at all if the parent ends before it has sent one.
   */
  private static final String DETACH =
      "trap '' INT HUP; read -r go || exit 1; exec </dev/null;"
          + " if command -v setsid >/dev/null 2>&1; then exec setsid \"$@\"; fi; exec \"$@\"";

  private static final String JAVA_GAVE_UP = "Error: A fatal exception has occurred";

  private static final String READY = "READY broker=";

  /** From this size on a start begins a new log file. */
  private static final long MAX_LOG_BYTES = 64 << 20;

  private static final Duration KILL_LIMIT = Duration.ofSeconds(10);

  private final ClusterHome home;
  private final ClusterFile.Member member;
  private final PidFile pidFile;

  BrokerProcess(ClusterHome home, ClusterFile.Member member) {
    this.home = home;
    this.member = member;
    this.pidFile = new PidFile(home.pidFile(member.id()));
  }

  ClusterFile.Member member() {
    return member;
  }

  ProcessIdentity.State state() throws IOException {
    Optional<ProcessIdentity> process = pidFile.read();
    return process.isEmpty() ? ProcessIdentity.State.GONE : process.get().state();
  }

  /** The pid, when the process is there. */
  Optional<Long> pid() throws IOException {
    return present().map(ProcessIdentity::pid);
  }

  Optional<Duration> uptime() throws IOException {
    return pid()
        .flatMap(ProcessHandle::of)
        .flatMap(handle -> handle.info().startInstant())
        .map(start -> Duration.between(start, java.time.Instant.now()))
        .map(uptime -> uptime.isNegative() ? Duration.ZERO : uptime);
  }

  /** A started process whose READY line is still awaited. */
  record Starting(ProcessIdentity process, long logPosition) {}

  Starting start(List<String> command) throws IOException, InterruptedException {
    Path log = home.logFile(member.id());
    Files.createDirectories(log.getParent());
    if (Files.exists(log) && Files.size(log) > MAX_LOG_BYTES) {
      Path before = log.resolveSibling(log.getFileName() + ".1");
      Files.move(log, before, StandardCopyOption.REPLACE_EXISTING);
    }
    long logPosition = Files.exists(log) ? Files.size(log) : 0;
    var shell = new ArrayList<>(List.of("/bin/sh", "-c", DETACH, "millrace-broker"));
    shell.addAll(command);
    Process started =
        new ProcessBuilder(shell)
            .directory(home.brokerDirectory(member.id()).toFile())
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
            .redirectError(ProcessBuilder.Redirect.to(home.errorFile(member.id()).toFile()))
            .start();
    try (OutputStream go = started.getOutputStream()) {
      // exec keeps pid and start time, so the identity of the shell is that of the broker.
      ProcessIdentity identity =
          ProcessIdentity.of(started.pid()).orElseThrow(() -> ended(started.pid()));
      pidFile.write(identity);
      go.write('\n'); // Not before: a broker that no file names could not be stopped any more.
      return new Starting(identity, logPosition);
    }
  }

  /** True when the broker serves; a failure that names its last words when it ended instead. */
  boolean isReady(Starting starting) throws IOException {
    if (starting.process().state() == ProcessIdentity.State.GONE) {
      throw ended(starting.process().pid());
    }
    try (var lines = Files.newByteChannel(home.logFile(member.id()))) {
      lines.position(Math.min(starting.logPosition(), lines.size()));
      var tail =
          new String(
              java.nio.channels.Channels.newInputStream(lines).readAllBytes(),
              StandardCharsets.UTF_8);
      return tail.lines().anyMatch(line -> line.startsWith(READY + member.id() + " "));
    }
  }

  private StartFailure ended(long pid) {
    return StartFailure.ended(
        "broker " + member.id() + " (process " + pid + ") ended while starting: " + lastWords(),
        home.logFile(member.id()));
  }

  private String lastWords() {
    for (Path file : List.of(home.errorFile(member.id()), home.logFile(member.id()))) {
      try (var all = Files.lines(file)) {
        List<String> lines = all.filter(line -> !line.isBlank()).map(String::strip).toList();
        if (!lines.isEmpty()) {
          String last = lines.get(lines.size() - 1);
          // Java ends what it does not accept with this sentence; what it was stands in front.
          return last.startsWith(JAVA_GAVE_UP) ? lines.get(0) : last;
        }
      } catch (IOException | java.io.UncheckedIOException e) {
        return "its output can not be read (" + e.getMessage() + ")";
      }
    }
    return "it printed nothing";
  }

  /** Kills it; one that does not run is refused. */
  void kill() throws IOException, InterruptedException {
    kill(running());
  }

  /** Kills it, unless it has ended by itself. */
  void killIfPresent() throws IOException, InterruptedException {
    Optional<ProcessIdentity> process = present();
    if (process.isPresent()) {
      kill(process.get());
    }
  }

  private void kill(ProcessIdentity process) throws IOException, InterruptedException {
    if (reaches(Signals.KILL, process)
        && !Waits.until(KILL_LIMIT, () -> process.state() == ProcessIdentity.State.GONE)) {
      throw new CommandException(
          "process " + process.pid() + " of broker " + member.id() + " did not end after SIGKILL");
    }
  }

  void pause() throws IOException, InterruptedException {
    if (!reaches(Signals.STOP, running())) {
      throw notRunning();
    }
  }

  void resume() throws IOException, InterruptedException {
    if (!reaches(Signals.CONT, running())) {
      throw notRunning();
    }
  }

  /**
   * Asks for a clean stop: the broker hands its leaderships over first. One that does not run is
   * refused.
   */
  void terminate() throws IOException, InterruptedException {
    terminate(running());
  }

  /**
   * Asks for a clean stop, unless it has ended by itself.
   *
   * @return whether there was somebody to ask
   */
  boolean terminateIfPresent() throws IOException, InterruptedException {
    Optional<ProcessIdentity> process = present();
    return process.isPresent() && terminate(process.get());
  }

  private static boolean terminate(ProcessIdentity process)
      throws IOException, InterruptedException {
    if (process.state() == ProcessIdentity.State.PAUSED) {
      // A stopped process takes SIGTERM only when it runs again.
      reaches(Signals.CONT, process);
    }
    return reaches(Signals.TERM, process);
  }

  /** False when the process has ended, which it may do between any look at it and the signal. */
  static boolean reaches(Signals signal, ProcessIdentity process)
      throws IOException, InterruptedException {
    try {
      signal.send(process.pid());
      return true;
    } catch (CommandException e) {
      if (process.state() == ProcessIdentity.State.GONE) {
        return false;
      }
      throw e;
    }
  }

  boolean isGone() throws IOException {
    return state() == ProcessIdentity.State.GONE;
  }

  private Optional<ProcessIdentity> present() throws IOException {
    Optional<ProcessIdentity> process = pidFile.read();
    return process.isEmpty() || process.get().state() == ProcessIdentity.State.GONE
        ? Optional.empty()
        : process;
  }

  private ProcessIdentity running() throws IOException {
    return present().orElseThrow(this::notRunning);
  }

  private CommandException notRunning() {
    return new CommandException(
        "broker " + member.id() + " is not running; see: bin/millrace cluster status");
  }
}
