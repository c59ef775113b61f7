package io.millrace.tools;

import static java.nio.charset.StandardCharsets.UTF_8;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.Millrace;
import io.millrace.tools.backup.BackupCommand;
import io.millrace.tools.backup.RestoreCommand;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandGroup;
import io.millrace.tools.cli.CommandModule;
import io.millrace.tools.cli.ErrorReporter;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Terminal;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.dlq.DlqCommand;
import io.millrace.tools.group.GroupCommand;
import io.millrace.tools.local.BrokerCommand;
import io.millrace.tools.local.ClusterCommand;
import io.millrace.tools.log.LogCommand;
import io.millrace.tools.operate.ClientsCommand;
import io.millrace.tools.partition.PartitionCommand;
import io.millrace.tools.partition.ReplicaCommand;
import io.millrace.tools.queue.QueueCommand;
import io.millrace.tools.records.ConsumeCommand;
import io.millrace.tools.records.ProduceCommand;
import io.millrace.tools.topic.TopicCommand;
import io.millrace.tools.transaction.TransactionCommand;
import io.millrace.tools.user.AclCommand;
import io.millrace.tools.user.UserCommand;
import io.millrace.tools.where.WhereCommand;
import java.io.PrintWriter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.ServiceLoader;
import java.util.stream.Stream;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help;
import picocli.CommandLine.IFactory;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.Spec;

/** The root of the command tree and the entry point of {@code bin/millrace}. */
@Command(
    name = "bin/millrace",
    description = "A standalone, log-structured message broker.",
    mixinStandardHelpOptions = true,
    versionProvider = MillraceCommand.Version.class,
    scope = ScopeType.INHERIT,
    synopsisSubcommandLabel = "COMMAND")
public final class MillraceCommand {
  /** The top-level commands, in the order of the help. To add one, add it to its group. */
  private static final Map<CommandGroup, List<Class<?>>> COMMANDS =
      Map.of(
          CommandGroup.EVERYDAY,
          List.of(
              TopicCommand.class,
              ProduceCommand.class,
              ConsumeCommand.class,
              GroupCommand.class,
              QueueCommand.class,
              DlqCommand.class,
              WhereCommand.class,
              Completion.class),
          CommandGroup.OPERATE,
          List.of(
              ClusterCommand.class,
              BrokerCommand.class,
              ClientsCommand.class,
              BackupCommand.class,
              RestoreCommand.class,
              UserCommand.class,
              AclCommand.class,
              PartitionCommand.class,
              ReplicaCommand.class,
              TransactionCommand.class),
          CommandGroup.STUDY,
          List.of(ExamplePlaceholder.class, LogCommand.class));

  private static final List<CommandModule> MODULES =
      ServiceLoader.load(CommandModule.class).stream().map(ServiceLoader.Provider::get).toList();

  private MillraceCommand() {}

  public static void main(String[] args) {
    if (!commandWords(args).equals(List.of("broker", "start"))) {
      LogConfigurator.useCommandLogging();
      loadMessagesInBackground();
    }
    System.exit(execute(Terminal.system(), args));
  }

  /**
   * Initializes the protocol's classes while the main thread parses the arguments. Each of the two
   * takes about a quarter of a short command.
   */
  private static void loadMessagesInBackground() {
    var thread =
        new Thread(
            () -> {
              Millrace.getDescriptor();
              ApiKind.values();
            },
            "millrace-preload");
    thread.setDaemon(true);
    thread.start();
  }

  /**
   * Returns the command and its subcommand, as bin/millrace finds them. Picocli cannot be asked
   * yet, because loading the commands creates the first logger.
   */
  static List<String> commandWords(String... args) {
    List<String> words = new ArrayList<>();
    for (int i = 0; i < args.length && words.size() < 2; i++) {
      if (List.of("--home", "--credentials", "--output").contains(args[i])) {
        i++; // Skips the option's value.
      } else if (!args[i].startsWith("-")) {
        words.add(args[i]);
      }
    }
    return words;
  }

  /** Runs one command line and returns one of the {@link ExitCodes}. */
  public static int execute(Terminal terminal, String... typed) {
    String[] args = withHelpOption(typed);
    var context = new CommandContext(terminal);
    var errors = new ErrorReporter(context, ClusterHome.locate(null, terminal.environment()));
    CommandLine commandLine =
        commandLine(context, args)
            .setExecutionStrategy(MillraceCommand::runKnownCommand)
            .setExecutionExceptionHandler(errors)
            .setParameterExceptionHandler(errors);
    int exitCode;
    try {
      requireDecoded(args);
      exitCode = commandLine.execute(args);
      terminal.out().flush();
      if (exitCode == ExitCodes.OK) {
        terminal.requireOutputWritten();
      }
    } catch (RuntimeException | Error e) {
      // The last-resort handler: the process must exit even if non-daemon threads are running.
      exitCode = errors.report(e, commandLine.getCommandName());
    }
    context.exitCode().complete(exitCode);
    return exitCode;
  }

  /** With {@code --help}, picocli would ignore a misspelt command and describe its parent. */
  private static int runKnownCommand(CommandLine.ParseResult parsed) {
    for (CommandLine command : parsed.asCommandLineList()) {
      List<String> unmatched = command.getUnmatchedArguments();
      if (!command.getSubcommands().isEmpty() && !unmatched.isEmpty()) {
        throw new CommandLine.UnmatchedArgumentException(command, unmatched);
      }
    }
    return new CommandLine.RunLast().execute(parsed);
  }

  /**
   * Turns {@code help topic create} into {@code topic create --help}, and nothing into {@code
   * --help}.
   */
  private static String[] withHelpOption(String[] args) {
    if (args.length > 0 && !args[0].equals("help")) {
      return args;
    }
    return Stream.concat(Stream.of(args).skip(1), Stream.of("--help"))
        .distinct()
        .toArray(String[]::new);
  }

  /**
   * Builds the part of the command tree that the arguments need. The whole tree is slow to build.
   */
  static CommandLine commandLine(CommandContext context, String... args) {
    var factory = new CommandFactory(context);
    var root = new CommandLine(new MillraceCommand(), factory);
    for (Class<?> type : commandsFor(args)) {
      var command = new CommandLine(type, factory);
      if (type == ClusterCommand.class) {
        MODULES.forEach(module -> module.clusterCommands().forEach(command::addSubcommand));
      }
      root.addSubcommand(command);
    }
    root.getHelpSectionMap().put(SECTION_KEY_COMMAND_LIST_HEADING, help -> "");
    root.getHelpSectionMap().put(SECTION_KEY_COMMAND_LIST, MillraceCommand::groupedCommandList);
    return root.addMixin("context", context)
        .registerConverter(Duration.class, Quantities::duration)
        .registerConverter(Double.class, Quantities::finiteNumber)
        .registerConverter(double.class, Quantities::finiteNumber)
        .setCaseInsensitiveEnumValuesAllowed(true)
        .setExpandAtFiles(false)
        .setOut(new PrintWriter(context.terminal().out(), true, UTF_8))
        .setErr(new PrintWriter(context.terminal().err(), true, UTF_8));
  }

  private static List<Class<?>> commandsFor(String[] args) {
    List<Class<?>> all = new ArrayList<>();
    for (CommandGroup group : CommandGroup.values()) {
      all.addAll(commandsOf(group));
    }
    String name = args.length == 0 ? "" : args[0];
    for (Class<?> type : all) {
      // The completion script describes the whole tree, so that command never runs alone.
      if (nameOf(type).equals(name) && type != Completion.class) {
        return List.of(type);
      }
    }
    return all;
  }

  private static List<Class<?>> commandsOf(CommandGroup group) {
    List<Class<?>> commands = new ArrayList<>(COMMANDS.get(group));
    MODULES.forEach(module -> commands.addAll(module.commands(group)));
    // The help begins with the command that a new user needs.
    commands.sort(Comparator.comparing(type -> !nameOf(type).equals("quickstart")));
    return commands;
  }

  private static String groupedCommandList(Help help) {
    var text = new StringBuilder();
    for (CommandGroup group : CommandGroup.values()) {
      var commands = new LinkedHashMap<>(help.subcommands());
      commands.keySet().retainAll(commandsOf(group).stream().map(MillraceCommand::nameOf).toList());
      text.append(help.createHeading("%n%s:%n", group.heading()));
      text.append(help.commandList(commands));
    }
    return text.toString();
  }

  private static String nameOf(Class<?> command) {
    return command.getAnnotation(Command.class).name();
  }

  /**
   * The JVM replaces undecodable bytes with U+FFFD, which would silently change a key or header.
   */
  private static void requireDecoded(String[] args) {
    for (String argument : args) {
      if (argument.indexOf('\uFFFD') >= 0) {
        throw new UsageException(
            "argument '%s' is not valid %s text; pass UTF-8 and set LC_ALL=C.UTF-8",
            argument, System.getProperty("native.encoding"));
      }
    }
  }

  /** Passes the context to each command that picocli creates. */
  private record CommandFactory(CommandContext context) implements IFactory {
    @Override
    public <K> K create(Class<K> type) throws Exception {
      K created = CommandLine.defaultFactory().create(type);
      if (created instanceof BaseCommand command) {
        command.setContext(context);
      }
      return created;
    }
  }

  @Command(name = "completion", description = "Print the completion script for Bash and Zsh.")
  static final class Completion implements Runnable {
    @Spec private CommandSpec spec;

    @Override
    public void run() {
      CommandLine root = spec.root().commandLine();
      root.getOut().println(AutoComplete.bash("millrace", root));
    }
  }

  static final class Version implements IVersionProvider {
    @Override
    public String[] getVersion() {
      String version = Version.class.getPackage().getImplementationVersion();
      return new String[] {
        "millrace " + Objects.requireNonNullElse(version, "development build"),
        "Java ${java.version} (${java.vendor})"
      };
    }
  }
}
