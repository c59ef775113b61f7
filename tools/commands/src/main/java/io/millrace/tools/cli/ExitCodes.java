package io.millrace.tools.cli;

/** The exit codes of all commands. */
public final class ExitCodes {
  public static final int OK = 0;

  /** The command failed, possibly after doing part of its work. */
  public static final int FAILED = 1;

  /** The command line is invalid; nothing was changed. */
  public static final int USAGE = 2;

  /** A signal stopped the command before it finished. Shells use the same code for Ctrl-C. */
  public static final int SIGNAL = 130;

  private ExitCodes() {}
}
