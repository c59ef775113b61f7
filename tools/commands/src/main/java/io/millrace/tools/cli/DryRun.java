package io.millrace.tools.cli;

import picocli.CommandLine.Option;

/**
 * The {@code --dry-run} option, a mixin of every command that destroys or skips data. Such a
 * command plans its change, shows the old and the new state, and applies it unless {@link #stops}.
 */
public final class DryRun {
  @Option(names = "--dry-run", description = "Show what would change, and change nothing.")
  private boolean set;

  public boolean isSet() {
    return set;
  }

  /** Returns whether the command must leave out its change, and if so tells the user. */
  public boolean stops(Progress progress) {
    if (set) {
      progress.step("dry run: nothing was changed");
    }
    return set;
  }

  /**
   * Shows a plan, and returns whether the command must leave out its change. The plan is the result
   * of a dry run. In a real run it is a progress message, so that a script gets only one result.
   */
  public boolean stops(CommandContext context, Plan plan) throws InterruptedException {
    Output.Rows rows = plan.rows(set);
    if (set) {
      context.output().rows(rows);
    } else {
      context.progress().table(rows);
    }
    return stops(context.progress());
  }
}
