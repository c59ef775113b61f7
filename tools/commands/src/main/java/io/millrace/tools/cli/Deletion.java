package io.millrace.tools.cli;

import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.Output.Rows;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * The arguments of a {@code delete} command: one name, or a prefix. A prefix removes a flood of
 * objects with one command, because ACLs confine a user's names to prefixes too.
 */
public final class Deletion {

  /** Deletions that are in flight together share their fsyncs. */
  private static final int MAX_IN_FLIGHT = 64;

  @Parameters(arity = "0..1", paramLabel = "NAME", description = "The name to delete.")
  private String name;

  @Option(
      names = "--prefix",
      paramLabel = "TEXT",
      description = "Instead of one name, delete all that start with this text.")
  private String prefix;

  /** Returns whether a prefix was given, or throws {@link UsageException}. */
  public boolean isByPrefix() {
    if ((name == null) == (prefix == null)) {
      throw new UsageException("give either a NAME or --prefix");
    }

    if (prefix != null && prefix.isEmpty()) {
      throw new UsageException("--prefix is empty, which would delete everything");
    }
    if (prefix != null && prefix.endsWith("*")) {
      throw new UsageException("--prefix '" + prefix + "' would match nothing; omit the *");
    }
    return prefix != null;
  }

  /** Checks the arguments beside another option that selects names. A prefix is then optional. */
  public void checkSelectedBy(String option) {
    if (name != null || (prefix != null && !isByPrefix())) {
      throw new UsageException("give either a NAME or " + option);
    }
  }

  public String name() {
    return name;
  }

  /** Returns those of the existing names that have the prefix. */
  public List<String> matching(Stream<String> names) {
    return names.filter(each -> prefix == null || each.startsWith(prefix)).toList();
  }

  /**
   * Deletes the names, and prints a row for each. It continues after a failure, and then fails the
   * command.
   *
   * <p>The number of deletions in flight starts at one. It falls with each slow success, and rises
   * with every other result. One deletion can touch every partition, so a fixed number would
   * overload a large cluster until its requests time out. A failure does not count as slow, because
   * an unavailable partition takes the whole timeout under any load.
   */
  public static void deleteAll(
      CommandContext context,
      Duration timeout,
      List<String> names,
      Function<String, CompletableFuture<?>> delete)
      throws InterruptedException {
    deleteAll(context, timeout, names, delete, System::nanoTime);
  }

  static void deleteAll(
      CommandContext context,
      Duration timeout,
      List<String> names,
      Function<String, CompletableFuture<?>> delete,
      LongSupplier nanoTime)
      throws InterruptedException {
    var rows = Rows.of("name", "deleted", "error");
    Progress progress = context.progress();
    Duration slowAfter = timeout.dividedBy(10);
    int failures = 0;
    int window = 1;
    Deque<CompletableFuture<Duration>> inFlight = new ArrayDeque<>();
    for (int done = 0; done < names.size(); done++) {
      while (inFlight.size() < Math.min(window, names.size() - done)) {
        long startNanos = nanoTime.getAsLong();
        inFlight.add(
            delete
                .apply(names.get(done + inFlight.size()))
                .thenApply(deleted -> Duration.ofNanos(nanoTime.getAsLong() - startNanos)));
      }
      boolean slow = false;
      try {
        Duration elapsed = Calls.await(inFlight.remove(), timeout);
        slow = elapsed.compareTo(slowAfter) > 0;
        rows.add(names.get(done), true, null);
      } catch (MillraceException e) {
        rows.add(names.get(done), false, e.getMessage());
        failures++;
      }
      window = slow ? Math.max(1, window - 1) : Math.min(MAX_IN_FLIGHT, window + 1);
      if (progress.due()) {
        progress.show("deleted %d of %d", done + 1 - failures, names.size());
      }
    }

    progress.clear();
    context.output().rows(rows);
    if (failures > 0) {
      throw new CommandException(
          "%s failed; repeating the command is safe", Formats.count(failures, "deletion"));
    }
  }
}
