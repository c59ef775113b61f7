package io.millrace.tools.cli;

import io.millrace.inspect.Formats;
import java.time.Duration;
import picocli.CommandLine.Option;

/** Options for waiting on reassignments, which continue even if the command exits. */
public final class ReassignmentWait {
  private static final long POLL_MILLIS = 300;

  @Option(names = "--no-wait", description = "Start the reassignment without waiting for it.")
  private boolean noWait;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      defaultValue = "1h",
      description =
          "Maximum wait. The reassignment continues afterwards. Default: ${DEFAULT-VALUE}")
  private Duration timeout;

  /** Polls the cluster for progress. */
  public interface Check {
    /** Describes the remaining work, or returns an empty string if there is none. */
    String remaining() throws InterruptedException;
  }

  /**
   * Polls until no work remains.
   *
   * @return false if {@code --no-wait} was given
   * @throws CommandException on timeout
   */
  public boolean await(Check check, Progress progress) throws InterruptedException {
    if (noWait) {
      return false;
    }
    long deadline = System.nanoTime() + timeout.toNanos();
    for (String remaining = check.remaining();
        !remaining.isEmpty();
        remaining = check.remaining()) {
      if (System.nanoTime() - deadline >= 0) {
        progress.clear();
        throw new CommandException(
            "%s after %s; the reassignment continues; see: bin/millrace partition reassign"
                + " --progress",
            remaining, Formats.millis(timeout.toMillis()));
      }
      if (progress.due()) {
        progress.show(remaining);
      }
      Thread.sleep(POLL_MILLIS);
    }
    progress.clear();
    return true;
  }
}
