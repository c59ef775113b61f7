package io.millrace.tools.cli;

import io.millrace.inspect.Shell;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The streams and global options of one command invocation. */
public final class CommandContext {
  @Option(
      names = "--home",
      paramLabel = "DIR",
      scope = ScopeType.INHERIT,
      description = "Directory of the local cluster. Default: $MILLRACE_HOME or ./data")
  private Path home;

  @Option(
      names = "--credentials",
      paramLabel = "FILE",
      scope = ScopeType.INHERIT,
      description =
          "Properties file with tls.trust, auth.user, auth.password and bootstrap.servers. Default:"
              + " $MILLRACE_CREDENTIALS, or the administrator of the cluster in --home")
  private Path credentials;

  @Option(
      names = "--output",
      paramLabel = "FORMAT",
      scope = ScopeType.INHERIT,
      description = "Output format: ${COMPLETION-CANDIDATES}. Default: table")
  private Output.Format format = Output.Format.table;

  @Option(names = "--quiet", scope = ScopeType.INHERIT, description = "Hide progress messages.")
  private boolean quiet;

  /** A command in a message, unless it names its own cluster or only asks for help. */
  private static final Pattern REMEDY =
      Pattern.compile("(?<![\\w/])bin/millrace (?=[a-z])(?![^;]*--(home|help|config))");

  private @Nullable String bootstrapOption;
  private @Nullable Progress progress;
  private final Terminal terminal;
  private final CompletableFuture<Integer> exitCode = new CompletableFuture<>();

  public CommandContext(Terminal terminal) {
    this.terminal = terminal;
  }

  public Terminal terminal() {
    return terminal;
  }

  public Output output() {
    return new Output(format, terminal.out());
  }

  /** Returns the command's one progress line. Call it only after the options have been parsed. */
  public synchronized Progress progress() {
    if (progress == null) {
      progress = new Progress(terminal, quiet, this::forThisCluster);
    }
    return progress;
  }

  void setBootstrapOption(String addresses) {
    bootstrapOption = addresses;
  }

  /**
   * Adds the options that have chosen this command's cluster to the commands in a message. Without
   * them, a remedy such as {@code cluster wipe} would act on another cluster.
   */
  public String forThisCluster(String message) {
    String command = "bin/millrace ";
    if (bootstrapOption != null) { // That option cannot come before the subcommand.
      command = "MILLRACE_BOOTSTRAP=" + Shell.quote(bootstrapOption) + " " + command;
    } else if (home != null) {
      command += "--home " + Shell.quote(home.toString()) + " ";
    }
    if (credentials != null) {
      command += "--credentials " + Shell.quote(credentials.toString()) + " ";
    }
    return REMEDY.matcher(message).replaceAll(Matcher.quoteReplacement(command));
  }

  public ClusterHome home() {
    if (home != null && home.toString().isBlank()) {
      throw new UsageException("--home is empty; specify a directory or omit the option");
    }
    String variable = terminal.environment().getOrDefault("MILLRACE_CREDENTIALS", "");
    return new ClusterHome(
        ClusterHome.locate(home, terminal.environment()),
        credentials != null || variable.isBlank() ? credentials : Path.of(variable));
  }

  /** Returns the home for a command that works only on a cluster that this machine has started. */
  public ClusterHome localHome() {
    if (!home().hasCluster() && new ConnectOptions().hasBootstrap(this)) {
      throw new CommandException(
          "this command manages the processes of a local cluster, and there is none in %s. For the brokers that you connect to, use the service manager or container runtime that runs them",
          home().directory());
    }
    return home();
  }

  boolean hasCredentialsOption() {
    return credentials != null;
  }

  boolean hasHomeOption() {
    return home != null;
  }

  /** Returns whether the user chose a home, by option or environment variable. */
  public boolean hasExplicitHome() {
    return home != null || !terminal.environment().getOrDefault("MILLRACE_HOME", "").isBlank();
  }

  /** Completes after the command has printed its last line. */
  public CompletableFuture<Integer> exitCode() {
    return exitCode;
  }

  /**
   * Lets the command finish cleanly on Ctrl-C or SIGTERM. The process then exits with the command's
   * own exit code.
   *
   * @param stop asks the command to stop; runs on a shutdown hook thread and must not block
   * @param gracePeriod how long the command may take to finish
   */
  public void onSignal(Runnable stop, Duration gracePeriod) {
    var hook = new Thread(() -> stopAndExit(stop, gracePeriod), "millrace-signal");
    Runtime.getRuntime().addShutdownHook(hook);
    exitCode.thenRun(() -> removeHook(hook));
  }

  private void stopAndExit(Runnable stop, Duration gracePeriod) {
    stop.run();
    exitCode.completeOnTimeout(ExitCodes.SIGNAL, gracePeriod.toMillis(), TimeUnit.MILLISECONDS);
    Runtime.getRuntime().halt(exitCode.join());
  }

  private static void removeHook(Thread hook) {
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException shuttingDown) {
      // The hook is already running and will end the process.
    }
  }
}
