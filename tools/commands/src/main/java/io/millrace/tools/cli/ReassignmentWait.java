package io.millrace.tools.cli;

import io.millrace.inspect.Formats;
import java.time.Duration;
import picocli.CommandLine.Option;

/** Options for waiting on reassignments, which continue even if the command exits. */
public final class ReassignmentWait {

  @Option(names = "--no-wait", description = "Start the reassignment without waiting for it.")
  private boolean noWait;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      defaultValue = "1h",
      description =
          "Maximum wait. The reassignment continues afterwards. Default: ${DEFAULT-VALUE}")
  private Duration timeout;

  /**
   * Polls until no work remains.
   *
   * @return false if {@code --no-wait} was given
   * @throws CommandException on timeout
   */
  public boolean await(Waits.Work work, Progress progress) throws InterruptedException {
    if (noWait) {
      return false;
    }
    String remaining = Waits.untilDone(timeout, work, progress);
    if (!remaining.isEmpty()) {
      throw new CommandException(
          "%s after %s; the reassignment continues; see: bin/millrace partition reassign --progress",
          remaining, Formats.millis(timeout.toMillis()));
    }
    return true;
  }
}
