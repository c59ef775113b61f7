package io.millrace.tools.cli;

import java.io.IOException;
import java.util.concurrent.Callable;

/** A command that does one job. It succeeds unless it throws or calls {@link #failIf}. */
public abstract class Subcommand extends BaseCommand implements Callable<Integer> {
  private boolean failed;

  protected Subcommand() {}

  /**
   * Does the job.
   *
   * @throws UsageException if the arguments are invalid
   * @throws CommandException if the job cannot be done
   */
  protected abstract void run() throws IOException, InterruptedException;

  /** Exits with {@link ExitCodes#FAILED} but no message, for a failure that the output shows. */
  protected final void failIf(boolean failure) {
    failed |= failure;
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    run();
    return failed ? ExitCodes.FAILED : ExitCodes.OK;
  }
}
