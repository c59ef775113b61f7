package io.millrace.tools.cli;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.EditDistance;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.inspect.Formats;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.IExecutionExceptionHandler;
import picocli.CommandLine.IParameterExceptionHandler;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.UnmatchedArgumentException;

/**
 * Turns an exception into an exit code and one line on standard error. The stack trace of an
 * unexpected exception goes to a file, which that line names.
 */
public final class ErrorReporter implements IExecutionExceptionHandler, IParameterExceptionHandler {
  private final CommandContext context;
  private final Terminal terminal;
  private final Path logDirectory;

  /** Stack traces go to {@code logDirectory} if it exists, otherwise to the temporary directory. */
  public ErrorReporter(CommandContext context, Path logDirectory) {
    this.context = context;
    this.terminal = context.terminal();
    this.logDirectory = logDirectory;
  }

  @Override
  public int handleParseException(ParameterException e, String[] args) {
    String message = e.getMessage();
    if (e instanceof UnmatchedArgumentException unmatched && !unmatched.getUnmatched().isEmpty()) {
      String typed = unmatched.getUnmatched().get(0).split("=", 2)[0];
      CommandSpec command = e.getCommandLine().getCommandSpec();
      Set<String> names =
          typed.startsWith("-") ? command.optionsMap().keySet() : command.subcommands().keySet();
      message +=
          EditDistance.likelyMeant(typed, names)
              .map(name -> "; did you mean " + name + "?")
              .orElse(".");
      message += validWords(command, typed.startsWith("-"));
    } else if (requireNonNull(message).equals("Missing required subcommand")) {
      message += ": " + subcommandsOf(e.getCommandLine().getCommandSpec());
    }
    return usageError(message, e.getCommandLine().getCommandSpec().qualifiedName());
  }

  private static String validWords(CommandSpec command, boolean isOption) {
    if (isOption || command.subcommands().isEmpty()) {
      Stream<String> arguments = command.positionalParameters().stream().map(ArgSpec::paramLabel);
      Stream<String> options =
          command.options().stream()
              .filter(each -> !each.hidden())
              .map(OptionSpec::longestName)
              .sorted();
      return " It takes: " + Stream.concat(arguments, options).collect(Collectors.joining(", "));
    }
    return " The commands are: " + subcommandsOf(command);
  }

  /** Leaves out the aliases. */
  private static String subcommandsOf(CommandSpec command) {
    return command.subcommands().values().stream()
        .map(CommandLine::getCommandName)
        .distinct()
        .collect(Collectors.joining(", "));
  }

  @Override
  public int handleExecutionException(Exception e, CommandLine command, ParseResult parseResult) {
    return report(e, command.getCommandSpec().qualifiedName());
  }

  /** Prints the error and returns the exit code. */
  public int report(Throwable error, String command) {
    if (error instanceof ExecutionException
        || error instanceof CompletionException
        || error instanceof UncheckedIOException) {
      return report(requireNonNull(error.getCause()), command);
    }
    if (error instanceof UsageException || error instanceof IllegalArgumentException) {
      return usageError(String.valueOf(error.getMessage()), command);
    }
    print(context.forThisCluster(describe(error, command)));
    return error instanceof SignalException ? ExitCodes.SIGNAL : ExitCodes.FAILED;
  }

  private int usageError(String message, String command) {
    print(message + " (see: " + command + " --help)");
    return ExitCodes.USAGE;
  }

  private void print(String message) {
    terminal.out().flush();
    terminal.err().println("millrace: " + message.replaceAll("\\p{Cc}+", " "));
  }

  private String describe(Throwable error, String command) {
    if (error instanceof CommandException
        || error instanceof ConfigException
        || error instanceof DataDirectoryException) {
      return String.valueOf(error.getMessage());
    }
    if (error instanceof MillraceException e) {
      return e.getMessage() + (e.outcome() == Outcome.UNKNOWN ? " (outcome unknown)" : "");
    }
    if (error instanceof InterruptedException) {
      Thread.currentThread().interrupt();
      return "interrupted";
    }
    if (error instanceof NoSuchFileException e) {
      return "no such file: " + e.getFile();
    }
    if (error instanceof AccessDeniedException e) {
      return "access denied: %s; this process runs as user %s, so check the owner and permissions"
          .formatted(e.getFile(), System.getProperty("user.name"));
    }
    if (error instanceof FileAlreadyExistsException e) {
      return e.getFile() + " already exists";
    }
    if (error instanceof IOException) {
      return "I/O error: " + error.getMessage();
    }
    if (error instanceof OutOfMemoryError) {
      String heap = Formats.bytes(Runtime.getRuntime().maxMemory());
      return "out of memory with a heap of " + heap + "; try MILLRACE_JAVA_OPTIONS=-Xmx2g";
    }
    return "unexpected " + error + "; " + logStackTrace(error, command);
  }

  private String logStackTrace(Throwable error, String command) {
    var entry = new StringWriter().append(Instant.now() + " " + command + "\n");
    error.printStackTrace(new PrintWriter(entry, true));
    Path temporary = Path.of(System.getProperty("java.io.tmpdir"));
    Path file =
        (Files.isDirectory(logDirectory) ? logDirectory : temporary).resolve("millrace-errors.log");
    var options = Set.of(StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    // An exception's message can quote a record, and the directory may be shared.
    try (var channel = Files.newByteChannel(file, options, PrivateFiles.attributes(file));
        var out = Channels.newWriter(channel, StandardCharsets.UTF_8)) {
      out.write(entry.toString());
      return "details: " + file;
    } catch (IOException e) {
      return "cannot write details to " + file + ": " + e.getMessage();
    }
  }
}
