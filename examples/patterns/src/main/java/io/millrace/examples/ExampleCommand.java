package io.millrace.examples;

import io.millrace.examples.database.ChangeDataCapture;
import io.millrace.examples.database.DeliveryGuarantees;
import io.millrace.examples.database.DualWrite;
import io.millrace.examples.database.TableQueue;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import io.millrace.examples.lessons.BackPressure;
import io.millrace.examples.lessons.EventTime;
import io.millrace.examples.lessons.ExactlyOnce;
import io.millrace.examples.lessons.FanOut;
import io.millrace.examples.lessons.LoadLevelling;
import io.millrace.examples.lessons.OrderJoin;
import io.millrace.examples.lessons.PoisonMessage;
import io.millrace.examples.lessons.PowerLoss;
import io.millrace.examples.lessons.PrefetchSize;
import io.millrace.examples.lessons.RequestReply;
import io.millrace.examples.lessons.SplitBrain;
import io.millrace.examples.lessons.WalletOrdering;
import io.millrace.examples.webhook.WebhookExample;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionException;
import org.slf4j.LoggerFactory;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.ExitCode;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.UnmatchedArgumentException;

/** The entry point of {@code bin/millrace example}. Each example is a subcommand. */
@Command(
    name = "bin/millrace example",
    description = "Run a messaging pattern. examples/README.md explains each one.",
    synopsisSubcommandLabel = "NAME",
    subcommands = {
      ExampleCommand.ListExamples.class,
      // The broker alone.
      WalletOrdering.class,
      PoisonMessage.class,
      PrefetchSize.class,
      FanOut.class,
      LoadLevelling.class,
      BackPressure.class,
      SplitBrain.class,
      PowerLoss.class,
      ExactlyOnce.class,
      OrderJoin.class,
      RequestReply.class,
      EventTime.class,

      // With PostgreSQL.
      DeliveryGuarantees.class,
      DualWrite.class,
      ChangeDataCapture.class,
      TableQueue.class,

      // A larger application.
      WebhookExample.class,
    })
public final class ExampleCommand {

  @Command(name = "list", description = "List the examples.")
  static final class ListExamples {}

  record Summary(String name, String description) {}

  enum Format {
    TABLE,
    JSON
  }

  @Option(
      names = "--bootstrap",
      paramLabel = "HOST:PORT,...",
      scope = ScopeType.INHERIT,
      description = "Use a running cluster. Default: three embedded brokers.")
  private String bootstrap;

  @Option(
      names = "--output",
      paramLabel = "FORMAT",
      scope = ScopeType.INHERIT,
      description = "table or json. Default: table.")
  private Format format = Format.TABLE;

  @Option(
      names = {"-h", "--help"},
      usageHelp = true,
      scope = ScopeType.INHERIT,
      description = "Show this help message and exit.")
  private boolean help;

  private ExampleCommand() {}

  public static void main(String[] args) {
    // The embedded brokers would log the injected faults as errors.
    System.setProperty(
        "millrace.log.level", System.getenv().getOrDefault("MILLRACE_LOG_LEVEL", "off"));
    System.exit(commandLine().execute(args));
  }

  static CommandLine commandLine() {
    ExampleCommand command = new ExampleCommand();
    return new CommandLine(command)
        .setCaseInsensitiveEnumValuesAllowed(true)
        .setParameterExceptionHandler(ExampleCommand::reportUsageError)
        .setExecutionStrategy(command::execute);
  }

  private int execute(ParseResult parsed) {
    if (CommandLine.printHelpIfRequested(parsed)) {
      return ExitCode.OK;
    }
    CommandLine root = parsed.commandSpec().commandLine();
    Object chosen = parsed.hasSubcommand() ? parsed.subcommand().commandSpec().userObject() : null;
    try {
      if (chosen instanceof Example example) {
        Page page = Page.of(parsed.subcommand().commandSpec().name());
        root.getErr().printf("Setup: %s%n%n", page.setup()).flush();
        print(root, run(example));
        root.getErr().printf("%nLesson: %s%n%nPage: %s%n", page.lesson(), page.path()).flush();
      } else {
        print(root, list(root));
      }
      return ExitCode.OK;
    } catch (Exception e) {
      LoggerFactory.getLogger(ExampleCommand.class).info("The example failed", e);
      Throwable cause = e instanceof CompletionException ? e.getCause() : e;
      root.getErr().println("millrace: " + Objects.requireNonNullElse(cause.getMessage(), cause));
      return ExitCode.SOFTWARE;
    }
  }

  private void print(CommandLine root, List<? extends Record> rows) {
    var table = new ResultTable(rows);
    root.getOut().println(format == Format.JSON ? table.json() : table.text());
  }

  private List<? extends Record> run(Example example) throws Exception {
    try (Sandbox sandbox = bootstrap == null ? Sandbox.embedded() : Sandbox.external(bootstrap)) {
      Runtime.getRuntime().addShutdownHook(new Thread(() -> closeOnSignal(sandbox)));
      List<? extends Record> rows = example.run(sandbox);
      sandbox.say("");
      return rows;
    }
  }

  private static void closeOnSignal(Sandbox sandbox) {
    try {
      sandbox.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static List<Summary> list(CommandLine root) {
    return root.getSubcommands().values().stream()
        .map(CommandLine::getCommandSpec)
        .filter(spec -> spec.userObject() instanceof Example)
        .map(spec -> new Summary(spec.name(), spec.usageMessage().description()[0]))
        .toList();
  }

  private static int reportUsageError(ParameterException error, String[] args) {
    CommandSpec command = error.getCommandLine().getCommandSpec();
    String message = error.getMessage() + "; see `" + command.qualifiedName() + " --help`";
    if (command.parent() == null
        && error instanceof UnmatchedArgumentException unmatched
        && !unmatched.isUnknownOption()) {
      String name = unmatched.getUnmatched().get(0);
      message = "unknown example '" + name + "'; see `bin/millrace example list`";
    }
    error.getCommandLine().getErr().println("millrace: " + message);
    return ExitCode.USAGE;
  }
}
