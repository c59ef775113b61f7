package io.millrace.tools.cli;

/** Ctrl-C or SIGTERM stopped a command before it finished. The exit code is 130. */
public final class SignalException extends CommandException {
  private static final long serialVersionUID = 1L;

  /** The formatted text says how far the command got, for example "after line 3". */
  public SignalException(String format, Object... arguments) {
    super("stopped by a signal " + format, arguments);
  }
}
