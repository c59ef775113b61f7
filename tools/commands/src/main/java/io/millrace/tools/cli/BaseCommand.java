package io.millrace.tools.cli;

/**
 * Gives a command access to the streams and global options of its invocation. A class whose
 * annotated methods are subcommands extends this directly; others extend {@link Subcommand}.
 */
public abstract class BaseCommand {
  @SuppressWarnings("NullAway.Init") // Set by setContext.
  protected CommandContext context;

  protected BaseCommand() {}

  /** Called once, right after picocli has created the command. */
  public final void setContext(CommandContext context) {
    this.context = context;
  }

  protected final Output output() {
    return context.output();
  }

  protected final Progress progress() {
    return context.progress();
  }
}
