package io.millrace.tools;

import io.millrace.tools.bench.BenchCommand;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ErrorReporter;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Terminal;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.dlq.DlqCommand;
import io.millrace.tools.fault.LoadCommand;
import io.millrace.tools.group.GroupCommand;
import io.millrace.tools.local.BrokerCommand;
import io.millrace.tools.local.ClusterCommand;
import io.millrace.tools.log.LogCommand;
import io.millrace.tools.partition.PartitionCommand;
import io.millrace.tools.partition.ReplicaCommand;
import io.millrace.tools.quickstart.QuickstartCommand;
import io.millrace.tools.records.ConsumeCommand;
import io.millrace.tools.records.ProduceCommand;
import io.millrace.tools.topic.TopicCommand;
import io.millrace.tools.where.WhereCommand;
import java.io.IOException;
import java.lang.reflect.Constructor;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.IFactory;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.Spec;

/**
 * The {@code millrace} command: the root of the one command tree, the options that every command
 * has, and the only place that ends the process.
 */
@Command(
    name = "bin/millrace",
    description = "A small, standalone, log-structured message broker.",
    mixinStandardHelpOptions = true,
    versionProvider = Version.class,
    scope = ScopeType.INHERIT,
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      QuickstartCommand.class,
      ClusterCommand.class,
      BrokerCommand.class,
      TopicCommand.class,
      GroupCommand.class,
      PartitionCommand.class,
      ReplicaCommand.class,
      ProduceCommand.class,
      ConsumeCommand.class,
      DlqCommand.class,
      WhereCommand.class,
      LoadCommand.class,
      BenchCommand.class,
      LogCommand.class
    })
public final class MillraceCommand implements Runnable {
  private static final String LOGGING_PROPERTY = "logback.configurationFile";
  private static final String LOGGING = "millrace-tools-logback.xml";

  @Option(
      names = "--home",
      paramLabel = "DIR",
      scope = ScopeType.INHERIT,
      description = "Directory of the local cluster. Default: $MILLRACE_HOME, else ./data")
  private Path homeOption;

  @Option(
      names = "--output",
      paramLabel = "FORM",
      scope = ScopeType.INHERIT,
      description = "Form of the output: ${COMPLETION-CANDIDATES}. Default: table")
  private Output.Format outputForm = Output.Format.table;

  @Option(
      names = "--quiet",
      scope = ScopeType.INHERIT,
      description = "No progress on standard error; error lines only")
  private boolean quiet;

  @Spec private CommandSpec spec;

  private final Terminal terminal;
  private final CompletableFuture<Integer> ended = new CompletableFuture<>();

  MillraceCommand(Terminal terminal) {
    this.terminal = terminal;
  }

  public Terminal terminal() {
    return terminal;
  }

  public Output output() {
    return new Output(outputForm, terminal.out());
  }

  public Progress progress() {
    return new Progress(terminal, quiet);
  }

  public boolean quiet() {
    return quiet;
  }

  public ClusterHome home() {
    if (homeOption != null && homeOption.toString().isBlank()) {
      throw new UsageException(
          "--home is empty; name a directory, or leave it out for the default");
    }
    return new ClusterHome(ClusterHome.locate(homeOption, terminal.environment()));
  }

  /** Done with the exit code when the command has printed its last line. */
  CompletableFuture<Integer> ended() {
    return ended;
  }

  @Override
  public void run() {
    throw new ParameterException(spec.commandLine(), "a command is missing");
  }

  public static void main(String[] args) {
    boolean broker = args.length > 1 && args[0].equals("broker") && args[1].equals("start");
    if (!broker && System.getProperty(LOGGING_PROPERTY) == null) {
      // Before the first logger exists. A broker has its own settings; a command logs errors only.
      System.setProperty(LOGGING_PROPERTY, LOGGING);
    }
    System.exit(execute(Terminal.system(), args));
  }

  /** Runs one command line and returns its exit code. */
  public static int execute(Terminal terminal, String... args) {
    var root = new MillraceCommand(terminal);
    var errors = new ErrorReporter(terminal, ClusterHome.locate(null, terminal.environment()));
    var commandLine = new CommandLine(root, new RootFactory(root));
    commandLine
        .setCaseInsensitiveEnumValuesAllowed(true)
        .setExecutionExceptionHandler(errors)
        .setParameterExceptionHandler(errors)
        .setOut(new java.io.PrintWriter(terminal.out(), true))
        .setErr(new java.io.PrintWriter(terminal.err(), true));
    Numbers.registerWith(commandLine);
    int code;
    try {
      code = commandLine.execute(args);
    } catch (RuntimeException | Error e) {
      // What the handlers are not given: errors of the JVM, and failures of the parsing itself.
      code = errors.report(e, commandLine.getCommandName());
    }
    terminal.out().flush();
    IOException lost = terminal.outFailure();
    if (code == ExitCodes.OK && lost != null) {
      code =
          errors.report(
              new CommandException("standard output cannot be written: " + lost.getMessage()),
              commandLine.getCommandName());
    }
    root.ended.complete(code);
    return code;
  }

  /** Hands the root to the commands that ask for it in their constructor. */
  private record RootFactory(MillraceCommand root) implements IFactory {
    @Override
    public <K> K create(Class<K> type) throws Exception {
      for (Constructor<?> constructor : type.getDeclaredConstructors()) {
        Class<?>[] parameters = constructor.getParameterTypes();
        if (parameters.length == 1 && parameters[0] == MillraceCommand.class) {
          constructor.setAccessible(true);
          return type.cast(constructor.newInstance(root));
        }
      }
      return CommandLine.defaultFactory().create(type);
    }
  }
}
